// The script that prepares the node for an exported project. It does what a Compose file cannot.
import type { FileOwner } from '../../../runtime/private-files.ts'
import { withProgramCheck } from '../../../runtime/shell-script.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import type { StandaloneProject } from '../../../services/compose/standalone/project.ts'
import { NETWORK_ID_LABEL } from '../../../services/net/label.ts'
import type { MissingContent } from './write.ts'

export function prepareScript(
  { stack, files, images, ownNetworks, externalNetworks }: StandaloneProject,
  owners: ReadonlyMap<string, FileOwner>,
  missing: MissingContent,
): string {
  const supplied = [...files.supplied.values()]
  const all = [...owners, ...supplied.map(({ path, owner }) => [path, owner] as const)]
  const filter = shellQuote(`label=${STACK_LABEL}=${stack}`)
  const lines = [
    '#!/bin/sh',
    '# Run this as root on the node, before "docker compose up". It is safe to repeat.',
    'set -eu',
    // `set -e` covers the other lines, and their data could be mistaken for programs.
    withProgramCheck('cd "$(dirname "$0")"'),
    'fail() { printf "%s\\n" "$*" >&2; exit 1; }',
    '',
    `running=$(docker ps -q --filter ${filter})`,
    `[ -z "$running" ] || fail ${shellQuote(`Skein still runs containers of ${stack}, which would write to the same data. Run: skein stack rm ${stack}`)}`,
    ...[...missing].map(
      ([path, what]) =>
        `[ -e ${shellQuote(path)} ] || fail ${shellQuote(`${path} is missing: ${what}`)}`,
    ),
    // Compose rejects a network that has the name of one of its own, but not its labels.
    `networks=$(docker network ls --filter label=${NETWORK_ID_LABEL} --format '{{.Name}}')`,
    'for network in $networks; do',
    '  :',
    ...ownNetworks.map(
      name =>
        `  [ "$network" != ${shellQuote(name)} ] || fail ${shellQuote(`Skein still has the network ${name} on this host, so Compose cannot create it. Run "skein stack rm ${stack}" until it succeeds. If this host's daemon is stopped for good, run: docker network rm ${name}`)}`,
    ),
    'done',
    '',
    '[ ! -d files ] || chown -hR 0:0 files',
    ...all
      .filter(([path, { uid, gid }]) => uid !== 0 || gid !== 0 || files.supplied.has(path))
      .map(([path, { uid, gid }]) => `chown -h ${uid}:${gid} ${shellQuote(path)}`),
    ...supplied.map(
      ({ path, owner }) => `chmod ${(owner.mode & 0o777).toString(8)} ${shellQuote(path)}`,
    ),
    // An image's ID depends on the kind of image store.
    ...images.flatMap(({ path, tag }) => [
      `loaded=$(docker load -q -i ${path})`,
      `docker tag "\${loaded##* }" ${shellQuote(tag)}`,
    ]),
    ...externalNetworks
      .map(shellQuote)
      .map(
        name => `docker network inspect ${name} >/dev/null 2>&1 || docker network create ${name}`,
      ),
    'echo "Ready for: docker compose up -d"',
  ]
  return `${lines.join('\n')}\n`
}
