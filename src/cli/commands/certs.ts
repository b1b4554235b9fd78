/** Flags and help of `ecdsa-mpc certs`. */

import { Command, InvalidArgumentError, Option } from 'commander';
import { MpcError } from '../../core/errors.js';
import { addExamples } from '../help.js';
import { type CommandContext, daysOption } from '../options.js';

const actions = () => import('../actions/certs.js');

const EXAMPLES = `  $ ecdsa-mpc certs                      all certificates on one machine, for a trial
  made certs/rootCA.pem, valid until 2035-11-20
  made certs/rootCA-key.pem
  made certs/alice-cert.pem, valid until 2028-02-25
  made certs/alice-key.pem
  …
  $ ecdsa-mpc certs --config production.json

  Without any key leaving its machine:
  $ ecdsa-mpc certs ca                                    where the CA is
  $ ecdsa-mpc certs request --self alice                  on alice's machine, and likewise on the others
  $ ecdsa-mpc certs sign *.csr                            where the CA is
  $ ecdsa-mpc certs install alice.bundle                  on alice's machine, and likewise on the others`;

export function certsCommand(context: CommandContext): Command {
  const command = new Command('certs')
    .summary('create, sign and install TLS certificates')
    .description(
      'Create a certificate authority (CA) and a P-256 certificate for each party in the cluster file. Private ' +
        'keys are readable only by their owner. Existing files are checked, never overwritten. Give each party ' +
        'its own certificate and key, and the CA certificate. Protect the CA key: anyone who has it can admit ' +
        'parties to the cluster. Use the subcommands to keep each key on its own machine, and to renew ' +
        'certificates.',
    )
    .option('--if-none', 'without a subcommand: do nothing if the CA certificate already exists')
    .hook('preSubcommand', (parent) => {
      if (parent.opts().ifNone)
        throw new MpcError('USAGE', '--if-none cannot be combined with a subcommand of certs', {
          hint: 'leave --if-none out: the subcommands never replace a file',
        });
    })
    .addCommand(caCommand())
    .addCommand(requestCommand())
    .addCommand(signCommand(context))
    .addCommand(installCommand())
    .addCommand(checkCommand())
    .action(async (_options, self: Command) => (await actions()).makeCerts(self.optsWithGlobals()));
  return addExamples(command, EXAMPLES);
}

function caCommand(): Command {
  const command = new Command('ca')
    .summary("create only the cluster's CA")
    .description(
      "Create the cluster's certificate authority (CA). Every party needs the CA certificate, which is written " +
        'to the path ca_cert in the cluster file. The CA key is written next to it (mode 0600). Do not ' +
        'distribute the key: anyone who has it can admit parties to the cluster. Existing files are checked and ' +
        'kept.',
    )
    .action(async (_options, self: Command) => (await actions()).makeCa(self.optsWithGlobals()));
  return addExamples(
    command,
    `  $ ecdsa-mpc certs ca
  made certs/rootCA.pem, valid until 2035-11-20
  made certs/rootCA-key.pem
    CA:          SHA-256 52d1…b3, which every party compares`,
  );
}

function requestCommand(): Command {
  const command = new Command('request')
    .summary("create this party's TLS key and CSR, on its own machine")
    .description(
      "Create this party's private TLS key (mode 0600), unless it exists, and a certificate signing request " +
        '(CSR, PKCS#10). The private key stays on this machine. The CSR is not secret, but an attacker could ' +
        'replace it in transit, so send the "Public key" line to the CA operator over a separate channel. To ' +
        'renew a certificate, run the command again. --new-key generates a new key, which is kept as ' +
        'NAME-key.pem.new until `certs install`.',
    )
    .option('--out <file>', 'where to write the CSR (default: NAME.csr next to the certificate)')
    .option('--new-key', 'generate a new key for the CSR; the current key stays in use until `certs install`')
    .action(async (_options, self: Command) => (await actions()).request(self.optsWithGlobals()));
  return addExamples(
    command,
    `  $ ecdsa-mpc certs request --self alice
  made certs/alice-key.pem
  made certs/alice.csr: have it signed with \`certs sign\` where the CA's key is
    Party:       alice
    Public key:  SHA-256 9f86…08, which the holder of the CA's key compares

  Changing the key:
  $ ecdsa-mpc certs request --self alice --new-key
  made certs/alice-key.pem.new
  made certs/alice.csr: have it signed with \`certs sign\` where the CA's key is
  …`,
  );
}

/** Parses a SHA-256 fingerprint in hex, as ecdsa-mpc or OpenSSL prints it. */
function sha256Option(text: string): string {
  const hex = text.replaceAll(':', '').toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(hex))
    throw new InvalidArgumentError('write the 64 hex digits that `certs request` printed');
  return hex;
}

function signCommand({ signal }: CommandContext): Command {
  const command = new Command('sign')
    .summary("sign the parties' CSRs, on the machine with the CA key")
    .description(
      "Sign CSRs with the cluster's CA. Each CSR must have a P-256 key and name exactly one party of the " +
        'cluster file; only that name and key go into the certificate. The previous certificate is renamed with ' +
        'a timestamp. Without --days, a certificate for the same key and host is kept until 60 days before it ' +
        'expires. Once all parties have a certificate here, the command writes a bundle for each, containing its ' +
        'certificate, the CA certificate, and the cluster file that pins the key of every party. Bundles are ' +
        'not secret. To detect tampering, the operators compare the "Cluster" line over a separate channel when ' +
        'they install them. Without bundles, compare the "Public key" line, or pass it to --public-key.',
    )
    .argument('<files...>', 'CSR files')
    .option(
      '--out <file>',
      "where to write the certificate (default: the party's cert path in the cluster file)",
    )
    .option(
      '--days <days>',
      'certificate lifetime, limited by that of the CA (default: 825)',
      daysOption(1, 3_650),
    )
    .option(
      '--public-key <sha256>',
      'expected "Public key" fingerprint, as printed by `certs request`; required to sign a replaced key again',
      sha256Option,
    )
    .addOption(
      new Option(
        '--pin <type>',
        'what the bundles pin (default: key); parties that run 0.4 or earlier need certificate',
      ).choices(['key', 'certificate']),
    )
    .option('--yes', 'use a cluster file that `backup recover` has restored without asking')
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).sign(files, self.optsWithGlobals(), signal),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc certs sign alice.csr bob.csr
  made certs/alice-cert.pem, valid until 2028-02-25
  made certs/bob-cert.pem, valid until 2028-02-25
  made alice.bundle
  made bob.bundle
    Cluster:     SHA-256 52d1…b3, which every party compares
  $ ecdsa-mpc certs sign alice.csr --public-key 9f86…08 --days 90 --out alice-2027.pem`,
  );
}

function installCommand(): Command {
  const command = new Command('install')
    .summary("install a party's bundle or certificate, on its own machine")
    .description(
      'Install a bundle or certificate from `certs sign`. The certificate must be issued by the installed CA ' +
        '(if any), be valid now, and name only this party. It must match the current TLS key, or the one from ' +
        '`certs request --new-key`, which is then installed too. A bundle also installs the cluster file, ' +
        "and the command lists what changes in it. This party's own address stays if you have edited it here. " +
        'Replaced files are renamed with a timestamp. A running daemon picks up a bundle on reload, and a single ' +
        'certificate within a minute. For a bundle, compare the "Cluster" line with the other operators over a ' +
        'separate channel. A renewal with the same key needs only the certificate.',
    )
    .argument('<file>', 'bundle or certificate')
    .option('--cluster <sha256>', 'install the bundle only if it has this "Cluster" fingerprint')
    .option('--reload', "then reload this party's daemon, if it is running")
    .action(async (file: string, _options, self: Command) =>
      (await actions()).install(file, self.optsWithGlobals()),
    );
  return addExamples(
    command,
    `  $ ecdsa-mpc certs install alice.bundle
  installed certs/alice-cert.pem, valid until 2028-02-25
    Cluster:     SHA-256 52d1…b3, which every party compares
  $ ecdsa-mpc certs install alice-cert.pem --self alice
  installed certs/alice-cert.pem, valid until 2028-02-25
    Certificate: SHA-256 60b3…75
    CA:          SHA-256 52d1…b3, which every party compares`,
  );
}

function checkCommand(): Command {
  const command = new Command('check')
    .summary("check this party's certificate and show when it expires")
    .description(
      "Run the startup checks on this party's certificate, its TLS key and the CA certificate, and print the " +
        'expiry date. With --within, exit with status 2 if a certificate expires within that many days, which ' +
        'suits a daily cron job.',
    )
    .option(
      '--within <days>',
      'fail when a certificate expires within this time, such as 30d',
      daysOption(1, 3_650),
    )
    .action(async (_options, self: Command) => (await actions()).check(self.optsWithGlobals()));
  return addExamples(
    command,
    `  $ ecdsa-mpc certs check --self alice --within 30d
  certs/alice-cert.pem is valid until 2028-02-25 (825 days)
    Certificate: SHA-256 60b3…75
    CA:          SHA-256 52d1…b3`,
  );
}
