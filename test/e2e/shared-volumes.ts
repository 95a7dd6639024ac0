// Tests services and containers that share volumes, covering every way to create them. Runs in the
// lab started by volume-move.test.ts.
import type { Test } from 'tap'
import type { Host } from '../lab/lab.ts'
import { type Cluster, until } from '../support/cluster.ts'

const IMAGE = 'skein/tools:1'
const service = (script: string, more: string): string =>
  `{image: "${IMAGE}", stop_signal: SIGKILL, command: [sh, -c, "${script}; sleep 100000"], ${more}}`
const on = (node: string): string =>
  `, deploy: {placement: {constraints: [node.hostname==${node}]}}`
const writers = (ofDb = '', ofApp = ''): string => `version: "3.8"
volumes: {v1: {}, v2: {}}
services:
  db: ${service('echo one > /1/f', `volumes: ["v1:/1"]${ofDb}`)}
  app: ${service('echo two > /2/f', `volumes: ["v2:/2"]${ofApp}`)}
`
const backup = (more = ''): string =>
  `  backup: ${service('true', `volumes: ["v1:/1:ro", "v2:/2:ro"]${more}`)}\n`

export function sharedVolumeTests(t: Test, cluster: Cluster, host: Host): void {
  const run = async (script: string, input = ''): Promise<string> => {
    const env = { DOCKER_HOST: 'unix:///run/skein/skein.sock' }
    const done = await host.exec(['bash', '-ec', script], { timeoutMs: 200_000, env, input })
    if (done.code !== 0) throw new Error(`${script}: ${done.stderr}${done.stdout}`)
    return done.stdout.trim()
  }
  const file = (name: string, text: string): Promise<string> =>
    run(`cat > /tmp/${name}.yml; echo /tmp/${name}.yml`, text)
  const deploy = async (name: string, text: string, ...flags: string[]): Promise<string> => {
    const args = ['deploy', '--name', name, ...flags, await file(name, text)]
    const { code, stdout, stderr } = await cluster.skein(host, ...args)
    if (code !== 0) throw new Error(`${name}: ${stdout}${stderr}`)
    return stdout + stderr
  }
  const cat = (name: string, paths: string): Promise<string> =>
    run(`docker exec $(docker ps -q --filter name=${name}) cat ${paths}`)
  const readIn = (name: string, paths: string): Promise<string> =>
    until(
      () => cat(name, paths),
      90_000,
      async () => `${await cat(name, paths).catch(String)}\n${await cluster.run(host, 'ps')}`,
    )

  t.test(
    "a service reads two other services' volumes, with skein deploy and docker stack deploy",
    async t => {
      await deploy('own', writers() + backup())
      await run(`docker stack deploy -c ${await file('swarm', writers() + backup())} swarm`)
      for (const stack of ['own', 'swarm'])
        t.equal(await readIn(`${stack}_backup`, '/1/f /2/f'), 'one\ntwo', stack)
      await run('docker stack rm own swarm')
    },
  )

  t.test('the move that a deploy suggests puts split data on one node', async t => {
    await deploy('late', writers(on('h1'), on('h2')))
    const deployOutput = await deploy('late', writers() + backup(), '--detach')
    const [, command = ''] =
      /move the data to one node, run: skein (volume move \S+ --to \w+)/.exec(deployOutput) ?? []
    t.not(command, '', deployOutput)
    await cluster.run(host, ...command.split(' '))
    t.equal(await readIn('late_backup', '/1/f /2/f'), 'one\ntwo')
    await run('docker stack rm late')
  })

  t.test('the volume of a service that never started is placed with the other data', async t => {
    await deploy('broken', writers(on('h2'), `${on('h3')}, entrypoint: /nosuch`), '--detach')
    await readIn('broken_db', '/1/f')
    await until(
      async () => (await cluster.run(host, 'service', 'ps', 'broken_app')).includes('Failed'),
      60_000,
      () => cluster.run(host, 'service', 'ps', 'broken_app'),
    )
    await cluster.run(host, 'service', 'scale', 'broken_app=0')
    await until(
      async () => (await cluster.run(host, 'service', 'ps', '-q', 'broken_app')).trim() === '',
      60_000,
      () => cluster.run(host, 'service', 'ps', 'broken_app'),
    )
    const output = await deploy('broken', writers() + backup())
    const tasks = await cluster.run(host, 'service', 'ps', 'broken_app')
    t.notMatch(tasks, / h3 /, `no new task is assigned to the old node: ${output}`)
    t.equal(await readIn('broken_backup', '/1/f /2/f'), 'one\ntwo')
    await run('docker stack rm broken')
  })

  t.test('volumes_from shares an anonymous volume', async t => {
    const a = service('echo hello > /data/f', 'volumes: [/data]')
    await deploy('from', `services: {a: ${a}, b: ${service('true', 'volumes_from: [a]')}}`)
    t.equal(await readIn('from_b', '/data/f'), 'hello')
    await run('docker stack rm from')
  })

  t.test('containers mount the volumes of several others', async t => {
    const path = await file('project', writers() + backup(', profiles: [tools]'))
    const compose = `docker-compose -p project -f ${path}`
    await run(`${compose} up -d`)
    await Promise.all([readIn('project.db', '/1/f'), readIn('project.app', '/2/f')])
    t.equal(await run(`${compose} run --rm -T backup cat /1/f /2/f`), 'one\ntwo')
    await run(`${compose} down -v -t 0`)
    await run(`docker run --name one -v /a ${IMAGE} sh -c 'echo one > /a/f'`)
    await run(`docker run -d --name two -v of-b:/b ${IMAGE} sh -c 'echo two > /b/f; sleep 1000'`)
    const both = `docker run --rm --volumes-from one --volumes-from two ${IMAGE} cat /a/f /b/f`
    t.equal(await run(both), 'one\ntwo')
    await run('docker rm -fv one two')
  })

  t.test('a container does not move without the files that it wrote', async t => {
    await run(`docker run -d --name own -v of-own:/b ${IMAGE} sleep 1000`)
    await run(`docker exec own sh -c 'mkdir /own; echo x > /own/f'`)
    const format = '{{range .Copies}}{{.Node}}{{end}}'
    const { stdout } = await cluster.skein(host, 'volume', 'inspect', '--format', format, 'of-own')
    const move = ['volume', 'move', 'of-own', '--to', stdout.trim() === 'h1' ? 'h2' : 'h1']
    t.match((await cluster.skein(host, ...move)).stderr, 'would lose /own/f')
    await run('docker exec own rm /own/f')
    await cluster.run(host, ...move)
    await run('docker rm -f own')
  })

  t.test('a file that a container writes at shutdown undoes its move', async t => {
    const script = 'trap "echo x > /saved; exit" TERM; sleep 1000 & wait'
    await run(`docker run -d --name late -v of-late:/b ${IMAGE} sh -c '${script}'`)
    const format = '{{range .Copies}}{{.Node}}{{end}}'
    const { stdout } = await cluster.skein(host, 'volume', 'inspect', '--format', format, 'of-late')
    const move = ['volume', 'move', 'of-late', '--to', stdout.trim() === 'h1' ? 'h2' : 'h1']
    t.match((await cluster.skein(host, ...move)).stderr, 'would lose /saved')
    t.equal(
      await run('for i in $(seq 20); do docker exec late cat /saved && break; sleep 1; done'),
      'x',
    )
    await run('docker rm -f late')
  })
}
