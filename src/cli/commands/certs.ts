/** Flags and help of `ecdsa-mpc certs`. */

import { Command, InvalidArgumentError } from 'commander';
import { MpcError } from '../../core/errors.js';
import { addExamples } from '../help.js';
import { daysOption } from '../options.js';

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

export function certsCommand(): Command {
  const command = new Command('certs')
    .summary('make a CA and one certificate per party; or request, sign, install them')
    .description(
      'Make a certificate authority (CA) and a P-256 certificate for each party of the cluster file. Only ' +
        'the owner can read the private keys. Existing files are checked and kept, never replaced. Give each ' +
        "party its own certificate and key, and the CA's certificate. Keep the CA's key to yourself: its " +
        'holder can admit parties to the cluster. With the subcommands no key leaves its machine. The ' +
        'subcommands also renew certificates.',
    )
    .option('--if-none', "without a subcommand: do nothing when the CA's certificate exists already")
    .hook('preSubcommand', (parent) => {
      if (parent.opts().ifNone)
        throw new MpcError('USAGE', '--if-none does not go with a subcommand of certs', {
          hint: 'leave --if-none out: the subcommands never replace a file',
        });
    })
    .addCommand(caCommand())
    .addCommand(requestCommand())
    .addCommand(signCommand())
    .addCommand(installCommand())
    .addCommand(checkCommand())
    .action(async (_options, self: Command) => (await actions()).makeCerts(self.optsWithGlobals()));
  return addExamples(command, EXAMPLES);
}

function caCommand(): Command {
  const command = new Command('ca')
    .summary("make the cluster's CA and nothing else")
    .description(
      'Make the certificate authority (CA) of the cluster. All parties need its certificate, which is ' +
        'written to ca_cert of the cluster file. Nobody else needs its key, which is written beside it ' +
        '(mode 0600): its holder can admit parties to the cluster. Existing files are checked and kept.',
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
    .summary("make the key of the party --self, and a request for its certificate, on the party's machine")
    .description(
      'Make the private key of the party --self (mode 0600), unless it exists, and a certificate request ' +
        "(PKCS#10) for the holder of the CA's key. The private key stays on this machine. The request is not " +
        'secret, but an attacker could replace it on its way: tell the holder of the CA the line Public key ' +
        'over another channel. To renew a certificate, run the command again. With --new-key the command makes ' +
        'a new key, which waits as NAME-key.pem.new until `certs install`.',
    )
    .option('--out <file>', 'where to write the request (default: NAME.csr beside the certificate)')
    .option('--new-key', 'ask for a certificate of a new key; the key in use stays until `certs install`')
    .action(async (_options, self: Command) => (await actions()).request(self.optsWithGlobals()));
  return addExamples(
    command,
    `  $ ecdsa-mpc certs request --self alice
  made certs/alice-key.pem
  made certs/alice.csr: have it signed with \`certs sign\` where the CA's key is
    Party:       alice
    Public key:  SHA-256 9f86…08, which the holder of the CA's key compares

  Renewing, with another key:
  $ ecdsa-mpc certs request --self alice --new-key
  made certs/alice-key.pem.new
  made certs/alice.csr: have it signed with \`certs sign\` where the CA's key is
  …`,
  );
}

/** A SHA-256 in hex, as this program or openssl writes it. */
function sha256Option(text: string): string {
  const hex = text.replaceAll(':', '').toLowerCase();
  if (!/^[0-9a-f]{64}$/.test(hex))
    throw new InvalidArgumentError('write the 64 hex digits that `certs request` printed');
  return hex;
}

function signCommand(): Command {
  const command = new Command('sign')
    .summary("sign the parties' certificate requests, on the machine that holds the CA's key")
    .description(
      "Sign certificate requests with the cluster's CA. A request must name exactly one party of the cluster " +
        'file, and be for a P-256 key. Only its name and key go into the certificate. An earlier certificate ' +
        'is renamed, with the time in its name. A certificate for the same key and host stays until 60 days ' +
        'before it expires, unless you say --days. When all parties have a certificate here, the command ' +
        "writes a bundle for each: the party's certificate, the CA's certificate, and the cluster file with " +
        'the fingerprints of all certificates. A bundle is not secret. Whoever installs a bundle compares the ' +
        'line Cluster with the other parties, over another channel: equal lines show that nothing was replaced ' +
        'on the way. Without bundles, compare the line Public key, or give it with --public-key.',
    )
    .argument('<files...>', 'certificate requests')
    .option('--out <file>', "where to write the certificate (default: the party's cert of the cluster file)")
    .option(
      '--days <days>',
      "how long the certificate is valid, at most as long as the CA's (default: 825)",
      daysOption(1, 3_650),
    )
    .option(
      '--public-key <sha256>',
      'the line Public key that `certs request` printed for the party',
      sha256Option,
    )
    .action(async (files: string[], _options, self: Command) =>
      (await actions()).sign(files, self.optsWithGlobals()),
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
    .summary("put a party's bundle, or its certificate alone, into force, on the party's machine")
    .description(
      'Install what `certs sign` has made for a party, after these checks: the certificate must be issued by ' +
        'the CA whose certificate is installed already, if there is one, be valid now, name this party only, ' +
        'and fit the key in use or the key of `certs request --new-key`, which is then installed, too. A ' +
        'bundle also has the cluster file. Files that are replaced get the time into their names. A daemon ' +
        'uses a bundle when it is told to read its cluster file, and a certificate alone within a minute. ' +
        'Compare the last line with the other parties, over another channel. A certificate alone needs --self.',
    )
    .argument('<file>', 'bundle or certificate')
    .option('--cluster <sha256>', 'install the bundle only if its line Cluster is this one')
    .option('--reload', 'then have the daemon of this party read its files, if it is up')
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
    .summary('say whether the party --self can run with its certificate, and until when')
    .description(
      "Check the certificate and key of the party --self and the CA's certificate, as at the start of a run, " +
        'and print how long they are valid. With --within the exit status is 2 if a certificate expires within ' +
        'that many days: run the command every day from cron.',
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
