// Goal: Docker Compose and everyday docker commands produce the same output and exit codes on the
// cluster socket as on a single engine.
// Method: three lab hosts form a cluster, and a fourth runs a plain engine. Each command runs on
// both sides, in directories with the same files.
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import t from 'tap'
import { WebSocket } from 'ws'
import { testedEngines } from '../../lab/engine-build.ts'
import { ensurePackages } from '../../lab/install.ts'
import type { Host } from '../../lab/lab.ts'
import { clusterFor } from '../../support/e2e.ts'
import { COMPOSE_LINES, PROJECT, shown } from './compose-lines.ts'
import { Registry } from './registry.ts'
import { differences, type ComparedCommand } from './side-by-side.ts'
import type { Docker } from './swarm.ts'
import { USER_FILES, USER_LINES } from './user-lines.ts'

await ensurePackages(['docker-registry'])
const [tested = '28'] = testedEngines()
// The newest clients reject some commands when they talk to Engine 20.10, but accept them on the
// cluster socket.
const engine = [tested, tested, tested, tested === '20' ? '28' : tested] as const
/**
 * Matches the commands (builds, archives, exit codes) for which Engine 20.10 behaves differently
 * from newer engines.
 */
const OF_NEWER = /nosuch-program|tar -t|--secret|(?:entrypoint|ExposedPorts).* all:1/
const common = (lines: readonly ComparedCommand[]): readonly ComparedCommand[] =>
  tested === '20' ? lines.filter(([line]) => !OF_NEWER.test(line)) : lines
const cluster = await clusterFor(t, 'compose', { hosts: 4, members: 3, managers: 2, engine })
const [, h2, , plain] = cluster.lab.hosts
if (!h2 || !plain) throw new Error('the lab has too few hosts')

/**
 * A `docker` wrapper script that runs Compose directly. The real docker CLI would start Compose
 * twice, and take three times as long overall.
 */
const QUICK_DOCKER = `#!/bin/sh
PATH=\${PATH#*:}
[ "$1" = compose ] && shift && exec docker-compose "$@"
exec docker "$@"
`

interface Side {
  readonly host: Host
  readonly socket: string
  readonly registry: Registry
}
const sides: readonly [Side, Side] = [
  {
    host: plain,
    socket: '/run/docker.sock',
    registry: await Registry.start(cluster.lab.client, 5000),
  },
  {
    host: h2,
    socket: '/run/skein/skein.sock',
    registry: await Registry.start(cluster.lab.client, 5001),
  },
]

/**
 * Returns a shell for one of the two systems being compared. The shell runs on that system's host,
 * in a new directory that contains `files`, and its docker CLI uses that system's socket.
 */
function shellOn(
  { host, socket, registry }: Side,
  files: Readonly<Record<string, string>>,
): Docker {
  const dir = mkdtempSync(join(host.dir, 'typed-'))
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(dir, name)), { recursive: true })
    writeFileSync(join(dir, name), text)
  }
  const programs = join(dir, '..', 'programs')
  mkdirSync(programs, { recursive: true })
  writeFileSync(join(programs, 'docker'), QUICK_DOCKER, { mode: 0o755 })
  const env = {
    DOCKER_HOST: `unix://${socket}`,
    DOCKER_CONFIG: join(host.dir, 'login'),
    REGISTRY: registry.at,
    PASSWORD: registry.password,
    NO_COLOR: '1',
    // Compose allows only one `watch` per project and runtime directory.
    XDG_RUNTIME_DIR: dir,
  }
  return async (line, input) => {
    const options = { cwd: dir, env, timeoutMs: 120_000, ...(input === undefined ? {} : { input }) }
    const { code, stdout, stderr } = await host.exec(
      ['bash', '-c', `PATH=${programs}:$PATH\n${line}`],
      options,
    )
    const withoutDir = (text: string): string => text.replaceAll(dir, '/typed')
    return { code, stdout: withoutDir(stdout), stderr: withoutDir(stderr) }
  }
}
const both = (files: Readonly<Record<string, string>>): readonly [Docker, Docker] => [
  shellOn(sides[0], files),
  shellOn(sides[1], files),
]

t.test('Compose handles a project the same way as on a single engine', async t => {
  const different = await differences(common(COMPOSE_LINES), ...both(PROJECT), { shown })
  t.same(different, [], `${COMPOSE_LINES.length} command lines`)
})

t.test('everyday commands produce the same results as on a single engine', async t => {
  const shells = both(USER_FILES)
  for (const [rows, lines] of Object.entries(USER_LINES))
    t.same(await differences(common(lines), ...shells), [], `rows ${rows}`)
})

t.test('attach/ws relays input and output the same way as a single engine', async t => {
  const sockets = [plain.dockerSocket, `/proc/${cluster.daemonPid(h2)}/root${sides[1].socket}`]
  // The daemon calls its local engine directly and relays calls to the other nodes, so test both.
  for (const [at, shell] of both({}).entries())
    for (const node of ['h2', 'h3']) {
      await shell(`docker run -di --name echo -e constraint:node==${node} skein/tools:1 head -n 1`)
      const query = 'stream=1&stdin=1&stdout=1'
      const socket = new WebSocket(`ws://engine/containers/echo/attach/ws?${query}`, {
        createConnection: () => connect(sockets[at] ?? ''),
      })
      const signal = AbortSignal.timeout(30_000)
      await once(socket, 'open', { signal })
      const [reply, closed] = [
        once(socket, 'message', { signal }),
        once(socket, 'close', { signal }),
      ]
      socket.send('hello\n')
      const [data, isBinary] = await reply
      t.same([String(data), isBinary], ['hello\n', true], `${sides[at]?.socket} ${node}`)
      await closed
      await shell('docker rm -f echo')
    }
})
