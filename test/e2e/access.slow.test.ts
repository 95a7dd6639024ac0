// Goal: users can access the cluster with the real Docker CLI over TLS, within the limits of their
// roles.
// Method: run two managers with real engines, and use certificates and a token created by the skein
// CLI.
import t from 'tap'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { RunResult } from '../lab/run.ts'
import { clusterFor } from '../support/e2e.ts'

const IMAGE = 'skein/tools:1'
const PROJECT = `name: shop
services:
  web:
    image: ${IMAGE}
    command: [sh, -c, 'echo the shop is open; exec sleep 1000']
    stop_grace_period: 1s
`

t.test('enforces the roles of remote users', async t => {
  const cluster = await clusterFor(t, 'access', { hosts: 2 })
  const [h1, h2] = cluster.lab.hosts
  if (!h1 || !h2) throw new Error('the lab has too few hosts')
  const rights = ['view', 'logs', 'deploy', 'exec'].flatMap(right => ['--right', right])
  await cluster.run(h1, 'role', 'create', ...rights, '--stack', 'shop*', 'shop')
  await cluster.run(h1, 'user', 'create', '--role', 'shop', 'dev')
  await cluster.run(h1, 'user', 'create', '--role', 'viewer', 'eye')
  const certs = (user: string): string => join(h1.dir, `certs-${user}`)
  for (const user of ['dev', 'eye']) {
    mkdirSync(certs(user), { recursive: true })
    await cluster.run(h1, 'user', 'cert', '--out', certs(user), user)
  }
  /** Runs the Docker CLI against a manager that is not necessarily the leader. */
  const as = (user: string, ...args: string[]): Promise<RunResult> =>
    h1.exec(['docker', ...args], {
      timeoutMs: 120_000,
      env: {
        DOCKER_HOST: `tcp://${h2.address}:2443`,
        DOCKER_TLS_VERIFY: '1',
        DOCKER_CERT_PATH: certs(user),
        DOCKER_CONFIG: join(h1.dir, `config-${user}`),
      },
    })
  const allowed = async (user: string, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await as(user, ...args)
    t.equal(code, 0, `${user}: docker ${args.join(' ')}: ${stderr}`)
    return stdout.trim()
  }
  const refused = async (user: string, ...args: string[]): Promise<void> => {
    const { code, stdout, stderr } = await as(user, ...args)
    t.not(code, 0, `${user}: docker ${args.join(' ')}: ${stdout}`)
    t.match(stderr, /requires the "\w+" permission|[Nn]o such|not found/, stderr)
  }
  const env = ['--env', 'PASSWORD=hunter2']
  await cluster.run(h1, 'service', 'create', '--name', 'bank', ...env, IMAGE, 'sleep', '1000')

  await t.test('limits a deployer to one stack', async t => {
    const run = [
      '--stop-signal',
      'SIGKILL',
      '--update-monitor',
      '200ms',
      ...env,
      IMAGE,
      'sleep',
      '1000',
    ]
    await allowed('dev', 'service', 'create', '--name', 'shop', ...run)
    await allowed('dev', 'run', '-d', '--name', 'shop-tool', IMAGE, 'sleep', '1000')
    t.equal(await allowed('dev', 'exec', 'shop-tool', 'echo', 'hello'), 'hello')
    t.equal(await allowed('dev', 'service', 'ls', '--format', '{{.Name}}'), 'shop')
    const names = await allowed('dev', 'ps', '--format', '{{.Names}}')
    t.notMatch(names, /bank/)
    t.match(names, /shop-tool/)
    await allowed('dev', 'service', 'update', '--replicas', '2', 'shop')
    const spec = await cluster.run(h1, 'service', 'inspect', 'shop')
    t.match(spec, /PASSWORD=hunter2/, 'a hidden variable is preserved by an update')
    await refused('dev', 'run', '--rm', '-v', '/:/host', '--name', 'shop-x', IMAGE, 'ls', '/host')
    await refused('dev', 'run', '--rm', '--privileged', '--name', 'shop-x', IMAGE, 'true')
    await refused('dev', 'service', 'inspect', 'bank')
    await refused('dev', 'service', 'rm', 'bank')
    await refused('dev', 'swarm', 'join-token', 'worker')
  })

  await t.test('gives a viewer read-only access', async t => {
    const names = await allowed('eye', 'service', 'ls', '--format', '{{.Name}}')
    t.same(names.split('\n').toSorted(), ['bank', 'shop'])
    const seen = await allowed('eye', 'service', 'inspect', 'bank')
    t.match(seen, /PASSWORD=\(hidden\)/)
    await allowed('eye', 'node', 'ls')
    await refused('eye', 'exec', 'shop-tool', 'true')
    await refused('eye', 'rm', '-f', 'shop-tool')
    await refused('eye', 'cp', 'shop-tool:/etc/passwd', '-')
  })

  await t.test('accepts a token from HttpHeaders in the Docker configuration', async t => {
    const token = (await cluster.run(h1, 'token', 'create', '--role', 'viewer', 'ci')).trim()
    const config = join(h1.dir, 'config-ci')
    mkdirSync(config, { recursive: true })
    const headers = { Authorization: `Bearer ${token}` }
    writeFileSync(join(config, 'config.json'), JSON.stringify({ HttpHeaders: headers }))
    const ca = join(certs('dev'), 'ca.pem')
    const at = ['-H', `tcp://${h2.address}:2443`, '--tlsverify', '--tlscacert', ca]
    const none = join(h1.dir, 'none')
    const { code, stderr } = await h1.exec(['docker', ...at, 'node', 'ls'], {
      env: { DOCKER_CONFIG: config, DOCKER_CERT_PATH: none },
    })
    t.equal(code, 0, stderr)
  })

  await t.test('runs Docker Compose with a token that is limited to one stack', async t => {
    const token = (await cluster.run(h1, 'token', 'create', '--role', 'shop', 'team')).trim()
    const dir = join(h1.dir, 'team')
    mkdirSync(dir, { recursive: true })
    const headers = { Authorization: `Bearer ${token}` }
    writeFileSync(join(dir, 'config.json'), JSON.stringify({ HttpHeaders: headers }))
    writeFileSync(join(dir, 'ca.pem'), readFileSync(join(certs('dev'), 'ca.pem')))
    writeFileSync(join(dir, 'compose.yml'), PROJECT)
    const compose = (...args: string[]): Promise<RunResult> =>
      h1.exec(['docker', 'compose', ...args], {
        cwd: dir,
        timeoutMs: 120_000,
        env: {
          DOCKER_HOST: `tcp://${h2.address}:2443`,
          DOCKER_TLS_VERIFY: '1',
          DOCKER_CERT_PATH: dir,
          DOCKER_CONFIG: dir,
        },
      })
    const works = async (...args: string[]): Promise<string> => {
      const { code, stdout, stderr } = await compose(...args)
      t.equal(code, 0, `docker compose ${args.join(' ')}: ${stderr}`)
      return stdout.trim()
    }
    await works('up', '-d')
    t.equal(await works('ps', '--services'), 'web')
    t.match(await works('logs', 'web'), /the shop is open/)
    t.equal(await works('exec', '-T', 'web', 'echo', 'hello'), 'hello')
    const { code, stderr } = await compose('-p', 'bank', 'up', '-d')
    t.not(code, 0)
    t.match(stderr, /requires the "deploy" permission/, 'deploying another stack is denied')
    t.equal(await works('-p', 'bank', 'ps', '-aq'), '')
    await works('down')
    t.equal(await works('ps', '-aq'), '')
  })

  const audit = await cluster.run(h1, 'audit', '--user', 'dev')
  t.match(audit, /dev \(docker, .*POST \/services\/create.* ok/)
  t.match(audit, /PermissionDenied/)
})
