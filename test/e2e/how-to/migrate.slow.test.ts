// Goal: the pages on migrating from Compose and Swarm work as typed, in both directions, and the
// application keeps its data and secrets.
// Method: runs a web service and a password-protected Redis with Compose on h1, and then in a Swarm
// of three hosts, and follows each page. The Swarm stack has no virtual IP addresses or ingress
// ports, because they require IPVS, which this machine's kernel may lack.
import { resolve } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { labFor, subnetOf } from '../../support/e2e.ts'
import { followPage, type WalkthroughSetting } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const LIMIT_MS = 900_000
const STEP_MS = 45_000
const DEPLOY = resolve(import.meta.dirname, '../../../deploy')
/** Replaces /etc/skein/skein.yml, because lab hosts share /etc with this machine. */
const CONFIG = '/srv/skein.yml'

const DOCKERFILE = `FROM skein/tools:1
COPY index.cgi /www/cgi-bin/
STOPSIGNAL SIGKILL
CMD ["httpd", "-f", "-h", "/www"]
`
const REDIS_CLI = 'REDISCLI_AUTH=${DB_PASSWORD:-$(cat /run/secrets/db-password)} redis-cli -h db'
/** Prints the stored text. A query string replaces the text first. */
const CGI = `#!/bin/sh
printf 'Content-Type: text/plain\\r\\n\\r\\n'
[ -z "$QUERY_STRING" ] || ${REDIS_CLI} set text "$(echo $QUERY_STRING | tr + ' ')" >/dev/null
${REDIS_CLI} get text
`
const COMPOSE = `services:
  web:
    build: .
    restart: always
    ports: ["8080:80"]
    environment:
      DB_PASSWORD: \${DB_PASSWORD}
    volumes: ["./uploads:/www/uploads"]
  db:
    image: skein/redis:7
    restart: always
    command: redis-server --appendonly yes --requirepass \${DB_PASSWORD}
    volumes: ["data:/data"]
volumes:
  data:
`
const STACK = `services:
  web:
    image: blog:1
    ports: [{ target: 80, published: 8080, mode: host }]
    secrets: [db-password]
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.hostname==h1] }
  db:
    image: skein/redis:7
    command: sh -c 'exec redis-server --appendonly yes --requirepass "$$(cat /run/secrets/db-password)"'
    secrets: [db-password]
    volumes: ["data:/data"]
    deploy:
      endpoint_mode: dnsrr
      placement: { constraints: [node.labels.disk==ssd] }
volumes:
  data:
secrets:
  db-password: { external: true }
`

/** @throws if the text would still change this machine's configuration or services */
function adapt(text: string): string {
  const adapted = text
    .replace('/etc/skein/skein.yml && systemctl restart skein', CONFIG)
    .replace('docker stack deploy', '$& --resolve-image never')
    // Swarm sometimes fails to remove a network, because it still counts the removed tasks.
    .replace('docker stack rm blog', 'until $&; do sleep 1; done')
  if (/systemctl|\/etc\//.test(adapted)) throw new Error(`"${text}" would affect this machine`)
  return adapted
}

t.setTimeout(LIMIT_MS)

t.test('applications migrate as the manual describes', { timeout: LIMIT_MS }, async t => {
  const lab = await labFor(t, 'migrate', 3, { liveRestore: false })
  const cluster = new Cluster(lab, { daemonArgs: ['--config', CONFIG] })
  const [h1, h2, h3] = [lab.host('h1'), lab.host('h2'), lab.host('h3')]

  const terminalOn = (host: Host): Terminal =>
    new Terminal(
      script => host.exec(['bash', '-c', script], { timeoutMs: 300_000 }),
      `export PATH=${DEPLOY}:$PATH; cd /srv`,
    )
  const sh = async (host: Host, command: string): Promise<string> => {
    const { code, output } = await terminalOn(host).type(command)
    if (code !== 0) throw new Error(`${host.name}: ${command}: exit ${code}\n${output}`)
    return output.trim()
  }
  const untilServed = (path: string, expected: string): Promise<unknown> =>
    until(
      async () => (await sh(h1, `curl -fsm 5 'http://${h1.address}:8080${path}'`)) === expected,
      STEP_MS,
      () => `${path} does not respond with "${expected}"`,
    )
  const store = (text: string): Promise<unknown> =>
    untilServed(`/cgi-bin/index.cgi?${text.replace(' ', '+')}`, text)
  const follow = (t: Test, page: string, events: NonNullable<WalkthroughSetting['events']>) =>
    followPage(t, `docs/how-to/${page}.md`, {
      subnet: subnetOf('migrate'),
      terminals: Object.fromEntries(lab.hosts.map(host => [host.name, terminalOn(host)])),
      adapt,
      events,
    })

  for (const host of lab.hosts) host.disk.write(CONFIG, 'log-level: info\n')
  h1.disk.write('/srv/shop/Dockerfile', DOCKERFILE)
  h1.disk.write('/srv/shop/index.cgi', CGI, 0o755)

  await t.test('from Compose', { timeout: 0 }, async t => {
    h1.disk.write('/srv/shop/compose.yaml', COMPOSE)
    h1.disk.write('/srv/shop/.env', 'DB_PASSWORD=from-env\n')
    h1.disk.write('/srv/shop/uploads/logo', 'a logo')
    await Promise.all([cluster.startDaemon(h1), sh(h1, 'cd shop && docker compose up -d')])
    await store('42 orders')
    await follow(t, 'migrate-from-compose', {
      'the deploy is too early': async () => {
        await t.rejects(sh(h1, 'cd shop && skein deploy'), /run docker compose down/)
        const pathOnly = 'docker compose stop db && skein deploy'
        await t.rejects(sh(h1, `cd shop && ${pathOnly}`), /can write to \/srv\/shop\/uploads/)
      },
      'the project runs on Skein': async () => {
        await untilServed('/', '42 orders')
        await untilServed('/uploads/logo', 'a logo')
        await store('43 orders')
      },
    })
    await untilServed('/', '43 orders')
  })

  await sh(h1, 'cd shop && docker compose down -v && docker tag shop-web blog:1')
  await cluster.run(h1, 'swarm', 'leave', '--force')
  await cluster.stopDaemon(h1)
  const left = await h1.docker('network', 'ls', '--filter', 'label=io.skein.network.id', '-q')
  t.equal(left, '', 'no network of the former cluster occupies a subnet that Swarm needs')

  await t.test('from Swarm', { timeout: 0 }, async t => {
    await h1.docker('swarm', 'init', '--advertise-addr', h1.address)
    const token = await h1.docker('swarm', 'join-token', '-q', 'manager')
    for (const host of [h2, h3]) await host.docker('swarm', 'join', '--token', token, h1.address)
    await h3.docker('run', '--rm', '-v', 'blog_data:/data', 'skein/tools:1', 'touch', '/data/old')
    await h1.docker('node', 'update', '--label-add', 'disk=ssd', 'h2')
    h1.disk.write('/srv/blog/stack.yml', STACK)
    await sh(h1, 'printf from-secret | docker secret create db-password -')
    await sh(h1, adapt('docker stack deploy -d -c blog/stack.yml blog'))
    await store('42 posts')
    const deploy = (): Promise<string> => sh(h1, 'skein stack deploy -c blog/stack.yml blog')
    const untilSwarmStackIsGone = async (): Promise<void> => {
      const list = 'docker ps -q -f name=blog_ -f label=com.docker.swarm.task; docker network ls'
      for (const host of [h1, h2])
        await until(
          async () => !/^\w{12}$|blog_default +overlay/m.test(await sh(host, list)),
          STEP_MS,
          () => `Swarm has not removed the stack from ${host.name}`,
        )
    }
    let database = ''

    await follow(t, 'migrate-from-swarm', {
      'the daemons restart': () => Promise.all(lab.hosts.map(host => cluster.startDaemon(host))),
      'both clusters run': async () => {
        t.match(
          await cluster.run(h1, 'info'),
          /pools: +10\.48\.0\.0\/12, 10\.16\.0\.0\/12, 10\.128\.0\.0\/10, 10\.192\.0\.0\/10$/m,
        )
        const service = '--name other --constraint node.hostname==h2 -p 8081:80 skein/tools:1 web'
        await cluster.run(h1, 'service', 'create', ...service.split(' '))
        await sh(h3, `curl -fsS --retry 30 --retry-all-errors -m 5 http://${h1.address}:8081/`)
        await untilServed('/', '42 posts')
        await until(
          () => cluster.run(h2, 'secret', 'ls'),
          STEP_MS,
          () => 'h2 is not a manager',
        )
      },
      'the deploy is too early': () => t.rejects(deploy(), /on h2, .* run docker stack rm blog/),
      'the stack runs on Skein': async () => {
        await untilServed('/', '42 posts')
        const secret = 'docker exec $(docker ps -q -f name=blog_db) cat /run/secrets/db-password'
        t.equal(await sh(h2, secret), 'from-secret')
        await store('43 posts')
        await untilSwarmStackIsGone()
      },
      'the stack moves again': async () => {
        await untilServed('/', '43 posts')
        await sh(h1, adapt('docker stack rm blog'))
        await untilSwarmStackIsGone()
        await deploy()
        database = await h2.docker('ps', '-q', '-f', 'name=blog_db')
      },
    })
    await untilServed('/', '43 posts')
    t.equal(await h2.docker('ps', '-q', '-f', 'name=blog_db'), database, 'without a restart')
  })
})
