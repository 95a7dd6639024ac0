// Goal: commands written for a single Docker Engine work on the cluster. This covers named
// containers on any node, an unmodified Redis Cluster script, and the loss of a host.
// Method: use three lab hosts without shared files, two of them managers. The real docker CLI
// connects to the follower. Independent tests run in parallel, and the test that kills a host runs
// last.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FROM_BUSYBOX } from '../../lab/images.ts'
import type { Host } from '../../lab/lab.ts'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { compare } from './container-lines.ts'
import { client } from './programs.ts'
import { dockerOn } from './swarm.ts'
import { remake } from './updater.ts'

const cluster = await clusterFor(t, 'containers', { hosts: 3, managers: 2 })
const [h1, h2, h3] = cluster.lab.hosts
if (!h1 || !h2 || !h3) throw new Error('the lab has too few hosts')
const DOCKER_HOST = 'unix:///run/skein/skein.sock'
const IMAGE = 'skein/tools:1'
/**
 * A command that waits, and exits immediately on SIGTERM. Without the trap, PID 1 in a container
 * would ignore the signal.
 */
const WAIT = `sh -c 'trap "exit 0" TERM; sleep 100000 & wait'`

const shell = (script: string, input?: string): Promise<RunResult> =>
  h2.exec(['bash', '-c', script], {
    timeoutMs: 300_000,
    env: { DOCKER_HOST },
    ...(input === undefined ? {} : { input }),
  })
async function run(script: string): Promise<string> {
  const { code, stdout, stderr } = await shell(script)
  if (code !== 0) throw new Error(`${script} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}
/** Returns the names of the containers on a host's local engine. */
const own = async (host: Host, filter: string): Promise<readonly string[]> =>
  (await host.docker('ps', '--format', '{{.Names}}', '--filter', `name=${filter}`))
    .split('\n')
    .filter(Boolean)
const on = (host: string): string => `-e constraint:node==${host}`
const where = (name: string): Promise<string> => run(`docker inspect -f '{{.Node.Name}}' ${name}`)

/**
 * Makes each replica follow a master on a different host. redis-cli pairs them by address and
 * cannot tell which containers share a host.
 * @param nodes the nodes of redis-1 to redis-6; the first three are masters, each on a different
 * host
 */
async function partReplicas(nodes: readonly string[]): Promise<void> {
  const hosts = ['h1', 'h2', 'h3']
  for (const [i, node] of nodes.slice(3).entries()) {
    const other = hosts[(hosts.indexOf(node) + 1) % hosts.length]
    const master = `redis-${nodes.findIndex(at => at === other) + 1}`
    const replica = `docker exec redis-${i + 4} redis-cli`
    await run(`${replica} cluster replicate $(docker exec ${master} redis-cli cluster myid)`)
    await until(
      async () => (await run(`${replica} info replication`)).includes('master_link_status:up'),
      30_000,
      () => run(`${replica} info replication`),
    )
  }
}

t.test('the Redis Cluster script creates a Redis Cluster over three hosts', async t => {
  for (const host of [h1, h2, h3]) {
    await host.docker('tag', 'skein/redis:7', 'redis:5.0.9-alpine3.11')
    await host.exec(['sh', '-c', 'mkdir -p /mydata && mount -t tmpfs mydata /mydata'])
  }
  const made = await shell(readFileSync(join(import.meta.dirname, 'redis-cluster.sh'), 'utf8'))
  t.match(made.stdout, /All 16384 slots covered/, made.stderr)
  for (const host of [h1, h2, h3])
    t.equal((await own(host, 'redis-')).length, 2, `two Redis containers run on ${host.name}`)
  const inAll =
    "docker exec redis-1 sh -c 'for i in 1 2 3 4 5 6; do redis-cli -h 172.38.0.1$i cluster info; done'"
  const info = await until(
    async () => {
      const text = await run(inAll)
      return text.split('cluster_state:ok').length === 7 ? text : undefined
    },
    90_000,
    () => run(inAll),
  )
  t.match(info, /cluster_known_nodes:6/)
  t.match(info, /cluster_size:3/)
  t.equal(await run('docker exec redis-1 redis-cli -c set answer 42'), 'OK')
  t.equal(await run('docker exec redis-6 redis-cli -c get answer'), '42')
  t.match(
    await run("docker ps --filter name=redis-3 --format '{{.Ports}}'; docker port redis-3 6379"),
    /0\.0\.0\.0:6373->6379\/tcp[^]*\n0\.0\.0\.0:6373\n\[::\]:6373$/,
  )
  const ports = [h1, h2, h3].flatMap(host => ['6371', '6376'].map(port => ({ host, port })))
  for (const { host, port } of ports) {
    const ping = await host.exec(['redis-cli', '-h', host.address, '-p', port, 'ping'])
    t.equal(ping.stdout.trim(), 'PONG', `port ${port} on ${host.name}`)
  }
})

t.test('in parallel', { jobs: 3 }, async t => {
  t.test('a container behaves as on one engine', { buffered: true }, async t => {
    const run1 = `docker run -d --name crab --label a=b ${IMAGE} sh -c 'echo hello; sleep 1000'`
    const id = await run(run1)
    t.match(id, /^[0-9a-f]{64}$/)
    const again = await shell(run1)
    t.equal(again.code, 125)
    t.match(again.stderr, /The container name "\/crab" is already in use by container/)
    t.equal(await run('docker ps -q --no-trunc --filter label=a=b'), id)
    t.match(await run("docker inspect -f '{{.Node.Name}} {{.State.Running}}' crab"), /^h\d true$/)
    t.equal(await run(`docker logs ${id.slice(0, 8)}`), 'hello')
    t.equal((await shell('docker exec crab sh -c "exit 7"')).code, 7)
    t.equal((await shell('docker exec -i crab cat', 'through and back')).stdout, 'through and back')
    await run('echo content > /tmp/skein-cp; docker cp /tmp/skein-cp crab:/tmp/there')
    t.equal(await run('docker cp crab:/tmp/there - | tar -xO'), 'content')
    t.equal(await run('docker stop -t 0 crab && docker start crab'), 'crab\ncrab')
    t.equal(await run('docker rm -f crab'), 'crab')
    t.match((await shell('docker inspect crab')).stderr, /No such object: crab/)
    const typed = `docker run -it --rm ${IMAGE} sh -c 'test -t 0 && echo terminal; exit 5'`
    const [one, terminal, missing] = await Promise.all([
      shell(`docker run --rm ${IMAGE} sh -c 'echo out; echo err >&2; exit 3'`),
      shell(`script -qec "${typed}" /dev/null`),
      shell('docker run --rm nosuch:1 true'),
    ])
    t.same([one.code, one.stdout, one.stderr], [3, 'out\n', 'err\n'])
    t.match(terminal, { code: 5, stdout: /terminal/ })
    t.match(missing, { code: 125, stderr: /Unable to find image 'nosuch:1' locally/ })
    await run(`docker create -i --name cat ${IMAGE} cat`)
    t.equal((await shell('docker start -ai cat', 'to a cat')).stdout, 'to a cat')
    t.equal(await run('docker rm cat'), 'cat')
  })

  t.test(
    'a container runs on the node that has its volumes, files and peers',
    { buffered: true },
    async t => {
      await run(
        `docker run -d --name one -v data:/data ${IMAGE} sh -c 'echo kept > /data/f; sleep 9'`,
      )
      const by = (i: number) => run(`docker create --name by${i} --volumes-from one ${IMAGE} true`)
      await Promise.all([1, 2, 3].map(by))
      const nodes = await Promise.all(['one', 'by1', 'by2', 'by3'].map(where))
      t.equal(new Set(nodes).size, 1, nodes.join())
      await run('docker rm -f one by1 by2 by3')
      t.equal(await run(`docker run --rm -v data:/data ${IMAGE} cat /data/f`), 'kept')
      t.equal(await run('docker volume rm data'), 'data')
      const nowhere = await shell(`docker run -d ${on('nowhere')} ${IMAGE} true`)
      t.match(nowhere.stderr, /no suitable node/)
    },
  )

  t.test(
    'every container and service that mounts a volume sees its data',
    { buffered: true },
    async t => {
      const stacks: Readonly<Record<string, (file: string) => Promise<RunResult>>> = {
        alpha: file => shell(`docker stack deploy -c ${file} alpha`),
        beta: file => shell(`docker compose -p beta -f ${file} up -d`),
        gamma: file => cluster.skein(h2, 'deploy', '--name', 'gamma', file),
        delta: () =>
          shell(
            `docker service create -q --name delta --mount source=delta,target=/data ${IMAGE} sh -c "cp /data/f /data/seen; sleep 1000"`,
          ),
      }
      const read = (name: string, files: readonly string[]): Promise<string> =>
        run(`docker run --rm -v ${name}:/data -w /data ${IMAGE} cat ${files.join(' ')}`)
      const names = Object.keys(stacks)
      const fill = (name: string): Promise<string> =>
        run(
          `docker run --rm -v ${name}:/data -v ${name}-2:/more ${IMAGE} sh -c 'echo ${name} > /data/f'`,
        )
      await Promise.all(names.map(fill))
      // Both services mount the volume, so they see the data written by the container and by each
      // other.
      const service = (seen: string): string =>
        `{image: "${IMAGE}", command: ["sh", "-c", "cp /data/f /data/${seen}; sleep 1000"], volumes: ["data:/data"]}`
      const fileOf = (volume: string): string =>
        `version: "3.8"\nservices: {db: ${service('seen')}, web: ${service('too')}}\nvolumes: {data: {external: true, name: ${volume}}}`
      for (const name of [...names, 'nosuch']) await shell(`cat > /tmp/${name}.yml`, fileOf(name))
      for (const [name, deploy] of Object.entries(stacks)) {
        const { code, stderr } = await deploy(`/tmp/${name}.yml`)
        t.equal(code, 0, `${name}: ${stderr}`)
      }
      for (const name of names) {
        const files = name === 'delta' ? ['seen'] : ['seen', 'too']
        const seen = await until(
          () => read(name, files),
          30_000,
          () => run('docker volume ls; docker service ls; docker ps -a'),
        )
        t.equal(seen, files.map(() => name).join('\n'))
      }
      const missing = await shell('docker stack deploy -c /tmp/nosuch.yml nosuch')
      t.match(missing.stderr, /external volume nosuch not found/)
      t.match(
        (await shell('docker volume rm delta')).stderr,
        /volume is in use - \[service delta\]/,
      )
      await run(
        'docker stack rm alpha gamma; docker service rm delta; docker compose -p beta down -t 0',
      )
    },
  )

  t.test('links reach containers on other hosts', { buffered: true }, async t => {
    await Promise.all(
      ['h1', 'h3'].map(host => run(`docker run -d --name at-${host} ${on(host)} ${IMAGE} ${WAIT}`)),
    )
    const pings = 'ping -c 1 -W 5 one && ping -c 1 -W 5 two'
    const linked = `docker run --rm --link at-h1:one --link at-h3:two ${IMAGE} sh -c '${pings}'`
    t.match(await shell(linked), { code: 0 })
    t.equal(await run("docker ps --filter name=at-h --format '{{.Networks}}'"), 'bridge\nbridge')
    await run(`docker run -d --name far --link at-h1:one --link at-h3:two ${IMAGE} ${WAIT}`)
    t.match(
      (await shell('docker rm --link far/one')).stderr,
      /remove the container instead: docker rm far/,
    )
    t.match((await shell('docker rm --link far/three')).stderr, /No such container/)
    await run('docker rm -f at-h1 at-h3 far')
  })

  t.test('a running container can join and leave networks', { buffered: true }, async t => {
    await run('docker network create blue --subnet 172.44.0.0/16; docker network create green')
    await Promise.all([
      run(`docker run -d --name ann --net blue ${on('h1')} ${IMAGE} ${WAIT}`),
      run(`docker run -d --name bob ${on('h3')} ${IMAGE} ${WAIT}`),
    ])
    await run('docker network connect --ip 172.44.0.9 --alias robert blue bob')
    const ping = (from: string, to: string) => shell(`docker exec ${from} ping -c 1 -W 5 ${to}`)
    t.match(
      await ping('bob', 'ann'),
      { code: 0 },
      'resolves names in a container that started without cluster DNS',
    )
    t.match(await ping('ann', 'robert'), { code: 0, stdout: /172\.44\.0\.9/ })
    t.match(
      (await shell('docker network connect blue bob')).stderr,
      /already exists in network blue/,
    )
    await run('docker network connect green ann && docker network connect green bob')
    await run('docker network disconnect blue ann')
    t.match(await ping('ann', 'bob'), { code: 0 }, 'reachable over the remaining network')
    t.notMatch(await run('docker exec ann ip addr'), '172.44.')
    await run('docker network disconnect blue bob')
    t.match((await shell('docker network disconnect blue bob')).stderr, /not connected to network/)
    await run('docker rm -f ann bob && docker network rm blue green')
  })

  t.test('an image built on one node runs on every node', { buffered: true }, async t => {
    const build = (text: string): Promise<string> =>
      run(
        `printf '${FROM_BUSYBOX}\\nRUN echo ${text} > /text\\nEXPOSE 80 81/udp\\n' | DOCKER_BUILDKIT=0 docker build -q -t app:1 -`,
      )
    const read = (host: string) => run(`docker run --rm ${on(host)} app:1 cat /text`)
    await build('one')
    t.same(await Promise.all(['h1', 'h3'].map(read)), ['one', 'one'])
    await build('two')
    t.equal(await read('h3'), 'two', 'the tag refers to the newest build on every node')
    await run(`docker create --name ed ${on('h3')} app:1 true && docker commit ed committed:1`)
    t.equal(await run(`docker run --rm ${on('h1')} committed:1 cat /text`), 'two')
    t.match(await cluster.run(h2, 'image', 'push', 'committed:1', 'h2'), /^h2: copied from h\d$/)
    t.match(await cluster.run(h2, 'image', 'ls', '--nodes'), /committed:1 .* h1, h2, h3/)
    await run('docker rm ed')

    // Automatically assigned ports are unique across the cluster.
    await run('docker run -d --name all -P app:1 sleep 1000')
    t.match(
      await run('docker port all'),
      /80\/tcp -> 0\.0\.0\.0:3\d{4}\n80\/tcp -> \[::\]:3\d{4}\n81\/udp -> 0\.0\.0\.0:3\d{4}/,
    )
    const ranged = (name: string) =>
      shell(`docker run -d --name ${name} -p 8000-8001:80 app:1 sleep 1000`)
    for (const name of ['r1', 'r2']) t.equal((await ranged(name)).code, 0)
    t.equal(
      await run('docker port r1; docker port r2'),
      [8000, 8001].map(port => `80/tcp -> 0.0.0.0:${port}\n80/tcp -> [::]:${port}`).join('\n'),
    )
    t.match((await ranged('r3')).stderr, /port is already allocated/)
    await run('docker rm -f all r1 r2 r3')
  })

  t.test('the output of inspect recreates the same container', { buffered: true }, async t => {
    await run('docker network create old --subnet 172.45.0.0/16; docker network create other')
    const start = (name: string, options: string): Promise<string> =>
      run(`docker run -d --name ${name} ${options} ${IMAGE} ${WAIT}`)
    await Promise.all([
      start('anew-plain', '-e A=1 --label a=b --restart always'),
      start('anew-ports', '-p 8301:80 -p 81 --add-host db:10.9.8.7'),
      start('anew-net', '--net old --ip 172.45.0.9 --network-alias shop -p 8302:80 --dns 10.9.9.9'),
      start('anew-data', `-v anew:/data -v /anonymous --tmpfs /t --net old ${on('h3')}`),
    ])
    await run('docker network connect --alias second other anew-net')
    await run('docker exec anew-data sh -c "echo kept > /data/f"')
    const socket = `/proc/${cluster.daemonPid(h2)}/root/run/skein/skein.sock`
    const ask = client(socket, { host: 'docker' })
    for (const name of ['plain', 'ports', 'net', 'data']) {
      const [before, after] = await remake(ask, `anew-${name}`)
      t.same(after, before, name)
    }
    t.match(await run('docker exec anew-data ping -c 1 -W 5 shop'), '172.45.0.9')
    t.equal(await run('docker exec anew-data cat /data/f'), 'kept')
    t.equal(await where('anew-data'), 'h3')
    await run('docker rm -f anew-plain anew-ports anew-net anew-data')
    await run('docker network rm old other && docker volume rm anew')
  })

  t.test('commands produce the same results as on a single engine', { buffered: true }, async t => {
    await compare(t, dockerOn(h2, h2.dockerSocket), dockerOn(h2, '/run/skein/skein.sock'))
  })
})

t.test(
  'when a master’s host is lost, its replica takes over, and containers with a restart policy move',
  async t => {
    const redis = [1, 2, 3, 4, 5, 6].map(i => `redis-${i}`)
    const nodes = await Promise.all(redis.map(where))
    const [left = ''] = redis.filter((_, i) => nodes[i] !== 'h3')
    const [gone = ''] = redis.filter((_, i) => nodes[i] === 'h3')
    await partReplicas(nodes)
    // Without a constraint, a container may run on any node. Create containers until one lands on
    // the host that will be killed.
    let back = ''
    for (let i = 21; i < 30 && back === ''; i++) {
      const name = `back${i}`
      await run(
        `docker run -d --restart always --name ${name} --net redis --ip 172.38.0.${i} ${IMAGE} ${WAIT}`,
      )
      if ((await where(name)) === 'h3') back = name
    }
    t.not(back, '', 'one of the nine containers runs on h3')
    const keys = Array.from({ length: 12 }, (_, i) => `key${i}`)
    // Without the timeout, a redirect to the lost master blocks for the kernel's two minutes.
    const each = (command: string) =>
      `docker exec ${left} sh -c 'for k in ${keys.join(' ')}; do timeout 10 redis-cli -c ${command} || exit; done'`
    await run(each('set $k of-$k'))
    await h3.kill()
    const wanted = keys.map(key => `of-${key}`).join('\n')
    await until(
      async () => (await run(each('get $k'))) === wanted,
      60_000,
      () => run(`docker exec ${left} redis-cli cluster nodes`),
    )
    t.equal(
      await run(each('set $k again')),
      keys.map(() => 'OK').join('\n'),
      'every hash slot accepts writes',
    )
    await until(
      async () => (await Promise.all([h1, h2].map(host => own(host, back)))).flat().length === 1,
      60_000,
      () => run('docker ps -a'),
    )
    const address = "docker inspect -f '{{.NetworkSettings.Networks.redis.IPAMConfig.IPv4Address}}'"
    t.equal(await run(`${address} ${back}`), `172.38.0.${back.slice(-2)}`)
    // A container without a restart policy is not replaced.
    t.match(
      await run(`docker ps -a --filter name=${gone} --format '{{.Status}}'`),
      /^Lost: node h3/,
    )
    t.match((await shell(`docker exec ${gone} true`)).stderr, /is on node h3, which is down/)
    t.equal(await run(`docker rm -f ${gone}`), gone)
  },
)

t.test(
  'containers that the engine restarts after a power failure are unchanged and not duplicated',
  async () => {
    await h3.start()
    await cluster.startDaemon(h3)
    /** Lists the containers that match the name on all engines, whether or not they are running. */
    const all = async (filter: string): Promise<readonly string[]> => {
      const args = ['ps', '-a', '--format', '{{.Names}} {{.State}}', '--filter', `name=${filter}`]
      const lists = await Promise.all([h1, h2, h3].map(host => host.docker(...args)))
      return lists.flatMap(list => list.split('\n').filter(Boolean)).toSorted()
    }
    await until(
      async () => (await all('back')).length === new Set(await all('back')).size,
      60_000,
      async () =>
        `a rescheduled container still exists on its old node: ${(await all('back')).join()}`,
    )
    const make = (name: string, address: number, options: string): Promise<string> =>
      run(
        `docker run -d --name boot-${name} ${on('h3')} --net redis --ip 172.38.0.${address} ${options} ${IMAGE} ${WAIT}`,
      )
    await make('always', 41, '--restart always')
    await make('unless', 42, '--restart unless-stopped -p 8123:80')
    await make('ended', 43, '--restart unless-stopped')
    await make('plain', 44, '')
    await run('docker stop boot-ended')
    const shown =
      '{{.Id}} {{.Name}} {{.Node.Name}} {{with .NetworkSettings.Networks.redis}}{{.IPAMConfig.IPv4Address}}{{end}}'
    const facts = () =>
      run(`docker inspect -f '${shown}' boot-always boot-unless boot-ended boot-plain`)
    const before = await facts()
    await h3.kill()
    await h3.start()
    await cluster.startDaemon(h3)
    const wanted = ['always running', 'ended exited', 'plain exited', 'unless running']
    await until(
      async () => (await all('boot-')).join() === wanted.map(line => `boot-${line}`).join(),
      60_000,
      async () => (await all('boot-')).join(),
    )
    // The engine restarts its containers before the node has rejoined the cluster.
    await until(async () => (await facts()) === before, 60_000, facts)
    const ping = `docker run --rm ${on('h1')} --net redis ${IMAGE} sh -c 'ping -c 1 -W 5 boot-always && ping -c 1 -W 5 boot-unless'`
    await until(
      async () => (await shell(ping)).code === 0,
      30_000,
      () => run(`${ping} || true`),
    )
    await run('docker rm -f boot-always boot-unless boot-ended boot-plain')
  },
)
