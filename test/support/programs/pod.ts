/**
 * A stand-in for `kubectl` and the kubelet, which runs on a copy of this machine (see machine.ts). Its Bash
 * functions run the containers of examples/kubernetes/party.yaml as ordinary processes. Each gets the
 * environment that a pod would provide: the user, mounts, file modes, host name, process id 1 and a read-only
 * root.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseAllDocuments } from 'yaml';
import { z } from 'zod';
import { REPOSITORY } from '../repository.js';

export const MANIFESTS: readonly Record<string, unknown>[] = parseAllDocuments(
  readFileSync(join(REPOSITORY, 'examples/kubernetes/party.yaml'), 'utf8'),
).map((document) => document.toJS());

const words = z.array(z.string());
const probe = z.object({ exec: z.object({ command: words }) }).optional();
const containerSchema = z.object({
  name: z.string(),
  command: words,
  args: words.default([]),
  workingDir: z.string(),
  env: z.array(z.strictObject({ name: z.string(), value: z.string() })),
  volumeMounts: z.array(
    z.strictObject({ name: z.string(), mountPath: z.string(), readOnly: z.boolean().optional() }),
  ),
  // The stand-in always applies these restrictions, so the manifest must ask for them.
  securityContext: z.strictObject({
    allowPrivilegeEscalation: z.literal(false),
    readOnlyRootFilesystem: z.literal(true),
    capabilities: z.strictObject({ drop: z.tuple([z.literal('ALL')]) }),
  }),
  ...{ startupProbe: probe, livenessProbe: probe, readinessProbe: probe },
});
const source = z.object({
  name: z.string(),
  items: z.array(z.object({ key: z.string(), path: z.string() })).optional(),
});
const podSchema = z.object({
  securityContext: z.object({ runAsUser: z.int(), runAsGroup: z.int(), fsGroup: z.int() }),
  initContainers: z.tuple([containerSchema]),
  containers: z.tuple([containerSchema]),
  volumes: z.tuple([
    z.object({
      name: z.literal('files'),
      projected: z.object({
        defaultMode: z.int(),
        sources: z.array(z.strictObject({ configMap: source.optional(), secret: source.optional() })),
      }),
    }),
  ]),
});

const ofKind = (wanted: string) => MANIFESTS.find(({ kind }) => kind === wanted);
const pod = z
  .object({ spec: z.object({ template: z.object({ spec: podSchema }) }) })
  .parse(ofKind('StatefulSet')).spec.template.spec;
const settings = z
  .object({ metadata: z.object({ name: z.string() }), data: z.record(z.string(), z.string()) })
  .parse(ofKind('ConfigMap'));

const quoted = (...all: readonly string[]): string =>
  all.map((word) => `'${word.replaceAll("'", "'\\''")}'`).join(' ');

const { runAsUser, runAsGroup, fsGroup } = pod.securityContext;
const { defaultMode, sources } = pod.volumes[0].projected;

function functionsOf(container: z.output<typeof containerSchema>): string {
  const { name, command, args, workingDir, env, volumeMounts } = container;
  const confined = `setpriv --reuid ${runAsUser} --regid ${runAsGroup} --groups ${fsGroup} --bounding-set=-all --no-new-privs \
    env -i -C ${workingDir} PATH="$PATH" ${env.map((each) => quoted(`${each.name}=${each.value}`)).join(' ')}`;
  const enter = [
    'hostname alice-0; mount --bind /run/pod/hosts /etc/hosts',
    ...volumeMounts.map(
      (each) =>
        `mkdir -p ${each.mountPath}; mount --bind ${each.readOnly ? '-o ro' : ''} /run/pod/${each.name} ${each.mountPath}`,
    ),
    'mount -o remount,bind,ro /; mount -o remount,bind,ro /run',
    `exec ${confined} "$@"`,
  ].join('\n');
  const probes = (['startupProbe', 'livenessProbe', 'readinessProbe'] as const).flatMap((kind) =>
    container[kind] ? [`${kind}() { in_${name} ${quoted(...container[kind].exec.command)}; }`] : [],
  );
  return `
start_${name}() {
  unshare --mount --pid --uts --fork --mount-proc sh -ec ${quoted(enter)} sh ${quoted(...command, ...args)} >>/run/pod/log 2>&1 &
  CONTAINER=$!
  until [ "$(stat -c %u /proc/$(first_process)/ 2>/dev/null)" = ${runAsUser} ] || [ ! -e /proc/$CONTAINER ]; do sleep 0.05; done
}
in_${name}() { nsenter --target "$(first_process)" --mount --pid --uts --root --wd ${confined} "$@"; }
${probes.join('\n')}`;
}

const copies = sources.flatMap(({ configMap, secret }) => {
  const { name, items } = (configMap ?? secret)!;
  const from = `/run/pod/${configMap ? 'configmap' : 'secret'}-${name}`;
  return items?.map(({ key, path }) => `install -D ${from}/${key} $next/${path}`) ?? [`cp ${from}/* $next`];
});

/**
 * The Bash functions. `start_NAME` starts a container, and `in_NAME` runs a command in it. Each probe is a
 * function with the probe's name, such as `readinessProbe`.
 */
export const POD_FUNCTIONS = `
mkdir -p /run/pod/state /run/pod/files
echo '127.0.0.1 localhost' >/run/pod/hosts
first_process() { awk '{ print $1 }' /proc/$CONTAINER/task/$CONTAINER/children 2>/dev/null; }

# Writes the ConfigMaps and the Secret as the kubelet does: into a new folder, to which the link ..data then leads.
project() {
  local next=$(mktemp -d /run/pod/files/..XXXXXX) name
  ${copies.join('\n  ')}
  chown -R 0:${fsGroup} /run/pod/files
  find $next -type d -exec chmod 2755 {} + -o -exec chmod ${(defaultMode | 0o440).toString(8)} {} +
  chmod 3777 /run/pod/files
  ln -sfn $(basename $next) /run/pod/files/..data
  for name in $(ls $next); do ln -sfn ..data/$name /run/pod/files/$name; done
}

# What fsGroup does to the volume when it is mounted.
open_to_group() {
  chgrp -R ${fsGroup} /run/pod/state
  chmod -R g+rwX /run/pod/state
  find /run/pod/state -type d -exec chmod g+s {} +
}
${[...pod.initContainers, ...pod.containers].map(functionsOf).join('\n')}

kubectl() {
  local folder word
  case "$1 $2" in
    # A manifest is a line with the object's folder, and a line for each of its files.
    'create configmap' | 'create secret')
      [[ $* = *' --dry-run=client -o yaml' ]]
      echo /run/pod/$2-$([ $2 = secret ] && echo $4 || echo $3)
      for word; do case $word in --from-file=*) realpath -e \${word#*=} ;; esac; done ;;
    'apply --server-side')
      read -r folder
      rm -rf $folder; mkdir $folder
      xargs cp -t $folder ;;
    'get configmap' | 'get secret')
      word=$(cut -d '"' -f 2 <<<$5)
      if [ $2 = secret ] && [[ $5 != *'| base64decode}}' ]]; then base64; else cat; fi </run/pod/$2-$3/$word ;;
    'apply -f')
      folder=/run/pod/configmap-${settings.metadata.name}
      mkdir -p $folder
      ${Object.entries(settings.data)
        .map(([name, text]) => `printf %s ${quoted(text)} >$folder/${name}`)
        .join('\n')}
      project; open_to_group; start_prepare ;;
    'exec alice-0') in_$4 "\${@:6}" ;;
    'exec -i') shift 2; kubectl exec "$@" ;;
    *) echo "not known here: kubectl $*"; return 1 ;;
  esac
}
`;
