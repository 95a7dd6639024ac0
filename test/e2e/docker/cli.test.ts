// Goal: the unmodified docker CLI controls the cluster through any manager's socket, with the same
// results as on Docker Swarm. Its progress display always terminates.
// Method: two lab hosts with real engines run as managers. The CLI connects to the follower.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { RunResult } from '../../lab/run.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor } from '../../support/e2e.ts'
import { compare, compareShapes } from './differences.ts'
import { client, invalidValues, traefikServers } from './programs.ts'
import { STACK_FILE } from './swarm-lines.ts'
import { dockerOn, startSwarm } from './swarm.ts'

// Disable live-restore, because Docker Swarm does not support it.
const cluster = await clusterFor(t, 'docker', { hosts: 2, managers: 2, liveRestore: false })
const [h1, h2] = cluster.lab.hosts
if (!h1 || !h2) throw new Error('the lab has too few hosts')
const SOCKET = '/run/skein/skein.sock'
const IMAGE = 'skein/tools:1'
const SLEEP = 'sleep 100000'
/**
 * Base command for creating services. It skips image resolution because there is no registry, and
 * uses short stop and update monitoring periods.
 */
const CREATE =
  'service create --no-resolve-image --stop-signal SIGKILL --update-monitor 500ms --rollback-monitor 500ms'

/**
 * @param line arguments separated by spaces
 * @param more additional arguments that contain spaces
 */
const docker = (line: string, ...more: string[]): Promise<RunResult> =>
  h2.exec(['docker', '-H', `unix://${SOCKET}`, ...line.split(' '), ...more], { timeoutMs: 60_000 })
async function run(line: string, ...more: string[]): Promise<string> {
  const { code, stdout, stderr } = await docker(line, ...more)
  if (code !== 0) throw new Error(`docker ${line} exited with ${code}: ${stderr}${stdout}`)
  return stdout.trimEnd()
}
/** Returns the path at which the test process can reach the cluster socket on h2. */
const socket = (): string => `/proc/${cluster.daemonPid(h2)}/root${SOCKET}`
const show = (line: string, format: string): Promise<string> => run(line, '--format', format)

t.test('version, info and inspect show the cluster', async t => {
  t.match(await show('version', '{{.Server.APIVersion}}'), /^1\.\d+$/)
  const info = '{{.Swarm.LocalNodeState}} {{.Swarm.Nodes}} {{.Swarm.Managers}}'
  t.equal(await show('info', info), 'active 2 2')
  const nodes = await show('node ls', '{{.Hostname}} {{.Self}} {{.Status}} {{.ManagerStatus}}')
  t.same(nodes.split('\n').toSorted(), ['h1 false Ready Leader', 'h2 true Ready Reachable'])
  t.equal(await show('node inspect self', '{{.Description.Hostname}}'), 'h2')
})

t.test('a service is created, updated, scaled and rolled back', async t => {
  const made = await docker(`${CREATE} --name web --replicas 2 ${IMAGE} ${SLEEP}`)
  t.equal(made.code, 0, made.stderr)
  t.match(made.stdout, /Service \S+ converged/)
  t.equal(await show('service ls', '{{.Name}} {{.Mode}} {{.Replicas}}'), 'web replicated 2/2')
  const where = await show('service ps web', '{{.Name}} {{.Node}} {{.CurrentState}}')
  t.match(where, /web\.\d h1 Running/)
  t.match(where, /web\.\d h2 Running/)
  const updated = await docker('service update --no-resolve-image --env-add A=1 web')
  t.equal(updated.code, 0, updated.stderr)
  t.match(updated.stdout, /Service web converged/)
  t.equal(await show('service inspect web', '{{.Spec.TaskTemplate.ContainerSpec.Env}}'), '[A=1]')
  const scaled = await docker('service scale web=3')
  t.equal(scaled.code, 0, scaled.stderr)
  t.equal(await show('service ls', '{{.Replicas}}'), '3/3')
  t.equal((await run('ps -q')).split('\n').length, 3, 'lists the containers of all nodes')
  const back = await docker('service rollback web')
  t.equal(back.code, 0, back.stderr)
  t.equal(await show('service ls', '{{.Replicas}}'), '2/2')
  const task = (await run('service ps -q --no-trunc web')).split('\n')[0] ?? ''
  t.equal(await show(`inspect --type task ${task}`, '{{.ID}}'), task)
})

t.test('the progress display exits when a failed update is paused or rolled back', async t => {
  const bad = 'service update --no-resolve-image --args false'
  const paused = await docker(`${bad} web`)
  t.equal(paused.code, 1)
  t.match(paused.stderr, /service update paused/)
  await run('service rollback --detach web')
  const rolled = await docker(`${bad} --update-failure-action rollback web`)
  t.match(rolled.stdout, /rolling back|rollback/)
  t.equal(
    await show('service inspect web', '{{.Spec.TaskTemplate.ContainerSpec.Args}}'),
    `[${SLEEP}]`,
  )
  t.equal(await run('service rm web'), 'web')
})

t.test(
  'the progress display exits when a job completes, or reports why a service cannot start',
  async t => {
    const job = 'service create --no-resolve-image --name job --mode replicated-job'
    const made = await docker(`${job} --replicas 3 --max-concurrent 2 ${IMAGE} true`)
    t.equal(made.code, 0, made.stderr)
    t.match(made.stdout, /job complete/)
    await run('service rm job')
    // If a task exits immediately, the failure is detected immediately. The monitor period is long
    // so that a task that takes longer to exit is not declared stable before it fails.
    const once = `${CREATE} --update-monitor 10s --restart-condition none --name once ${IMAGE} sh -c`
    const failed = await docker(once, 'echo no table; exit 3')
    t.equal(failed.code, 1)
    const reason = 'once.1 stopped and will not be restarted: exit 3: no table'
    t.match(failed.stderr, `service once cannot start: ${reason}`)
    await run('service rm once')
  },
)

t.test('log lines are prefixed with their task name', async t => {
  const say = 'echo hello; echo oops >&2; exec sleep 100000'
  const made = await docker(`${CREATE} -d --name say --replicas 2 ${IMAGE} sh -c`, say)
  t.equal(made.code, 0, made.stderr)
  const logs = await until(
    async () => {
      const answer = await docker('service logs -t say')
      return `${answer.stdout}${answer.stderr}`.match(/hello|oops/g)?.length === 4 && answer
    },
    20_000,
    () => 'expected both tasks to log both lines',
  )
  t.match(logs.stdout, /^\d{4}-\S+Z say\.\d\.\S+@h[12] +\| hello$/m)
  t.match(logs.stderr, /oops/)
  const last = await docker('service logs --raw --tail 1 say')
  t.equal(`${last.stdout}${last.stderr}`.trim().split('\n').length, 2, 'one line per task')
  await run('service rm say')
})

t.test('a stack is deployed, deployed again without a change, and removed completely', async t => {
  const file = join(h2.dir, 'stack.yml')
  writeFileSync(
    file,
    `services:
  app:
    image: ${IMAGE}
    command: ${SLEEP}
    stop_grace_period: 0s
    networks: [back]
    secrets: [key]
    configs: [conf]
    deploy: { replicas: 2, update_config: { monitor: 500ms } }
networks: { back: {} }
secrets: { key: { file: ./key.txt } }
configs: { conf: { file: ./key.txt } }
`,
  )
  writeFileSync(join(h2.dir, 'key.txt'), 'a key')
  const deploy = `stack deploy --detach=false --resolve-image never -c ${file} st`
  const first = await docker(deploy)
  t.equal(first.code, 0, first.stderr)
  const tasks = await run('stack ps -q --no-trunc st')
  t.equal(tasks.split('\n').length, 2)
  t.equal((await docker(deploy)).code, 0)
  t.equal(await run('stack ps -q --no-trunc st'), tasks, 'no task was replaced')
  t.equal(await show('stack services st', '{{.Name}} {{.Replicas}}'), 'st_app 2/2')
  t.equal(await show('stack ls', '{{.Name}} {{.Services}}'), 'st 1')
  t.equal(await show('network inspect st_back', '{{.Driver}} {{.Scope}}'), 'overlay swarm')
  const removed = await docker('stack rm --detach=false st')
  t.equal(removed.code, 0, removed.stderr)
  for (const kind of ['secret', 'config']) t.equal(await run(`${kind} ls -q`), '', kind)
  t.notMatch(await show('network ls', '{{.Name}}'), 'st_back')
})

t.test('Traefik finds a service’s servers by its labels', async t => {
  await run('network create -d overlay --attachable edge')
  const labels =
    'traefik.http.services.site.loadbalancer.server.port=80 traefik.docker.network=edge'
  const given = labels.split(' ').map(label => `--label ${label}`)
  await run(`${CREATE} -q --name site --network edge --replicas 2 ${given.join(' ')} ${IMAGE} web`)
  const found = await traefikServers(client(socket(), { host: 'docker' }), 'site')
  t.equal(found.length, 2)
  const pages = found.map(url => run(`run --rm --network edge ${IMAGE} curl -s ${url}`))
  t.equal(new Set(await Promise.all(pages)).size, 2, 'each server responds with a different name')
})

t.test("serves Portainer's requests for lists, details, logs, a console and an update", async t => {
  const now = Math.floor(Date.now() / 1_000)
  const agent = { 'x-portaineragent-manageroperation': '1', 'x-portaineragent-target': '' }
  const asked = client(socket(), {
    ...agent,
    version: '1.29',
    'x-registry-auth': 'eyJyZWdpc3RyeUlkIjowfQ==',
  })
  const get = async (path: string): Promise<unknown> => {
    const { status, json } = await asked('GET', `/v1.41${path}`)
    t.equal(status, 200, path)
    t.same(invalidValues(json), [], path)
    return json
  }
  const filtered = (path: string, filters: object) =>
    get(`${path}?filters=${encodeURIComponent(JSON.stringify(filters))}`)
  t.equal((await asked('GET', '/_ping')).body.toString(), 'OK')
  for (const path of [
    '/version',
    '/images/json?all=0',
    '/volumes',
    '/secrets',
    '/configs',
    '/plugins',
  ])
    await get(path)
  t.match(await get('/info'), { Swarm: { ControlAvailable: true, NodeID: String }, Name: 'h2' })
  t.match(await get('/swarm'), { JoinTokens: { Worker: String, Manager: String } })
  t.match(await get('/nodes'), [
    { Description: { Resources: { NanoCPUs: Number, MemoryBytes: Number } } },
  ])
  t.ok(((await get('/networks')) as { Name: string }[]).some(({ Name }) => Name === 'edge'))
  await get(`/events?since=${now - 60}&until=${now}`)
  const listed = (await get('/containers/json?all=1')) as { Id: string; Names: string[] }[]
  // The containers of earlier tests may still be disappearing.
  const containers = listed.filter(({ Names }) => Names.join().includes('/site.'))
  for (const { Id } of containers) await get(`/containers/${Id}/json`)
  const [site] = (await filtered('/services', { name: ['site'] })) as {
    ID: string
    Version: { Index: number }
    Spec: object
  }[]
  const { ID = '', Version, Spec } = site ?? {}
  const tasks = (await filtered('/tasks', { service: [ID] })) as { ID: string }[]
  t.equal(tasks.length, 2)
  const query = `logs?since=0&stderr=1&stdout=1&tail=100&timestamps=1`
  for (const of of [`/services/${ID}`, `/tasks/${tasks[0]?.ID}`]) {
    const { body } = await asked('GET', `/v1.41${of}/${query}`)
    t.match([body[0], body.subarray(8).toString()], [1, /^\d{4}-\S+Z web: listening/], of)
  }
  const { Id = '' } = containers[0] ?? {}
  const shell = { AttachStdout: true, AttachStdin: true, Tty: true, Cmd: ['hostname'] }
  const exec = (await asked('POST', `/v1.41/containers/${Id}/exec`, { id: Id, ...shell })).json
  const execId = (exec as { Id: string }).Id
  t.match(execId, /^[0-9a-f]+$/)
  const typed = await asked('POST', `/v1.41/exec/${execId}/start`, { Detach: false, Tty: true })
  t.equal(typed.body.toString().trim(), Id.slice(0, 12))
  const change = `/v1.41/services/${ID}/update?registryAuthFrom=&rollback=&version=${Version?.Index}`
  const updated = await asked('POST', change, { ...Spec, Mode: { Replicated: { Replicas: 1 } } })
  t.match(updated, { status: 200, json: { Warnings: null } })
  await run('service rm site')
  await run('network rm edge')
})

t.test('events report each change; tokens, settings and labels can be changed', async t => {
  const told = await show(
    'events --since 10m --until 0s',
    '{{.Type}} {{.Action}} {{.Actor.Attributes.name}}',
  )
  for (const line of [
    'service create web',
    'service update web',
    'service remove web',
    'secret create st_key',
    'network remove st_back',
  ])
    t.ok(told.split('\n').includes(line), line)
  const rotated = await run('swarm join-token --rotate -q worker')
  t.match(rotated, /^SKNTKN-1-/)
  t.equal(await run('swarm join-token -q worker'), rotated)
  await run('swarm update --task-history-limit 3')
  const limit = '{{.Swarm.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit}}'
  t.equal(await show('info', limit), '3')
  const rooted = await docker('swarm ca --rotate')
  t.equal(rooted.code, 0, rooted.stderr)
  t.equal(await run('swarm ca'), rooted.stdout.slice(rooted.stdout.indexOf('-----BEGIN')).trim())
  await run('node update --label-add zone=a h1')
  t.equal((await run('node ls -q --filter node.label=zone=a')).split('\n').length, 1)
})

t.test('commands produce the same results as on Docker Swarm', async t => {
  t.teardown(await startSwarm(h1))
  const [swarm, skein] = [dockerOn(h1, h1.dockerSocket), dockerOn(h2, SOCKET)]
  const file = join(h2.dir, 'both.yml')
  writeFileSync(file, STACK_FILE)
  await compare(t, swarm, skein, file)
  await compareShapes(t, swarm, skein)
})
