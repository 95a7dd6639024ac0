// Collects the files for the test images: this machine's busybox, Redis and curl, and their
// libraries.
import { readFileSync, realpathSync } from 'node:fs'
import { basename, dirname } from 'node:path'
import { LabError } from './errors.ts'
import { programPath } from './install.ts'
import { runOk } from './run.ts'

export interface RootfsEntry {
  readonly path: string
  readonly mode: number
  /** The file's content. A directory has neither `content` nor `target`. */
  readonly content?: Buffer
  /** Target of a symbolic link. */
  readonly target?: string
}

const DIRECTORIES = [
  'bin',
  'etc',
  'usr',
  'usr/bin',
  'proc',
  'sys',
  'dev',
  'root',
  'var',
  'data',
  'www',
]

/**
 * A web server that identifies its container. `/` returns the hostname, `/cgi-bin/whoami` adds the
 * version and the client's address, and `/cgi-bin/slow?SECONDS` responds after a delay. Because it
 * runs as PID 1, it must handle SIGTERM explicitly: it stops listening and then finishes in-flight
 * responses.
 */
const WEB = `#!/bin/sh
port=\${1:-80}
trap 'kill $listener; while pidof httpd >/dev/null; do usleep 20000; done; exit 0' TERM INT
hostname > /www/index.html
httpd -f -p "$port" -h /www &
listener=$!
echo "web: listening on port $port as $(hostname)"
wait $listener
`
const WHOAMI = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
client=\${REMOTE_ADDR#'[::ffff:'}
echo "host=$(hostname) version=$VERSION client=\${client%]}"
`
const SLOW = `#!/bin/sh
sleep "\${QUERY_STRING:-1}"
printf 'Content-Type: text/plain\\r\\n\\r\\n'
hostname
`

/**
 * Wrapper that disables Redis protected mode. Debian's build rejects remote clients by default,
 * unlike the official image.
 */
const REDIS = `#!/bin/sh
case "$#:$1" in
  1:-v|1:--version|1:-h|1:--help|1:--test-memory) exec /usr/bin/redis-server "$1" ;;
esac
case "$1" in
  ''|-*) exec /usr/bin/redis-server --protected-mode no "$@" ;;
  *) config=$1; shift; exec /usr/bin/redis-server "$config" --protected-mode no "$@" ;;
esac
`

const TEXTS: readonly (readonly [path: string, mode: number, text: string])[] = [
  ['bin/web', 0o755, WEB],
  ['bin/redis-server', 0o755, REDIS],
  ['www/cgi-bin/whoami', 0o755, WHOAMI],
  ['www/cgi-bin/slow', 0o755, SLOW],
  ['etc/passwd', 0o644, 'root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/sh\n'],
  ['etc/group', 0o644, 'root:x:0:\nnogroup:x:65534:\n'],
  ['etc/nsswitch.conf', 0o644, 'passwd: files\ngroup: files\nhosts: files dns\n'],
]

/** Returns all root file system entries in a deterministic order, parents first. */
export async function rootfs(): Promise<readonly RootfsEntry[]> {
  const busybox = program('busybox')
  const entries = new Map<string, RootfsEntry>()
  const add = (entry: RootfsEntry): void => void entries.set(entry.path, entry)

  for (const path of [...DIRECTORIES, 'www/cgi-bin']) add({ path, mode: 0o755 })
  add({ path: 'tmp', mode: 0o1777 })
  add({ path: 'bin/busybox', mode: 0o755, content: readFileSync(busybox) })
  for (const applet of (await runOk([busybox, '--list'])).split('\n').filter(Boolean)) {
    if (applet !== 'busybox') add({ path: `bin/${applet}`, mode: 0o777, target: 'busybox' })
  }
  // curl is needed because `wget -T` crashes in Debian's static busybox, and the busybox shell
  // prefers its built-in wget to any other.
  for (const name of ['redis-server', 'redis-cli', 'curl']) {
    const file = program(name)
    add({ path: `usr/bin/${name}`, mode: 0o755, content: readFileSync(file) })
    for (const library of await libraries(file)) {
      for (const path of parents(library)) add({ path, mode: 0o755 })
      add({ path: library.slice(1), mode: 0o755, content: readFileSync(library) })
    }
  }
  for (const name of ['redis-cli', 'curl']) {
    add({ path: `bin/${name}`, mode: 0o777, target: `/usr/bin/${name}` })
  }
  for (const [path, mode, text] of TEXTS) add({ path, mode, content: Buffer.from(text) })
  return [...entries.values()].toSorted((a, b) => (a.path < b.path ? -1 : 1))
}

/**
 * Returns a program's shared libraries, its dynamic loader, and the name service libraries that are
 * loaded at run time.
 */
export async function libraries(file: string): Promise<readonly string[]> {
  const found = (await runOk(['ldd', file])).match(/(?<=\s)\/\S+/g) ?? []
  const libc = found.find(path => basename(path) === 'libc.so.6')
  if (libc === undefined)
    throw new LabError(`${file} is not linked with libc.so.6; the lab needs glibc`)
  const later = ['libnss_dns.so.2', 'libnss_files.so.2'].map(name => `${dirname(libc)}/${name}`)
  return [...found, ...later]
}

function program(name: string): string {
  const path = programPath(name)
  if (path === undefined) throw new LabError(`${name} is not installed; run: npm run lab -- up`)
  return realpathSync(path)
}

function parents(path: string): readonly string[] {
  const parts = dirname(path).split('/').filter(Boolean)
  return parts.map((_, i) => parts.slice(0, i + 1).join('/'))
}
