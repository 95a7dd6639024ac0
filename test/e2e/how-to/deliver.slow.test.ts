// Goal: the how-to pages on private registries, deploying from CI and the production checklist
// work as typed.
// Method: three managers follow the pages. The lab's client host is the CI machine and the laptop,
// and runs a registry with a password and a private CA. A directory replaces the S3 bucket.
import { appendFileSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { labFor, subnetOf } from '../../support/e2e.ts'
import { serverCertificate } from '../../support/server-certificate.ts'
import { type WalkthroughSetting, followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'
import { Registry } from '../docker/registry.ts'

const ROOT = resolve(import.meta.dirname, '../../..')
const REGISTRY = 'registry.example.com'
/** Outside the lab's subnet, in which the engines accept any certificate. */
const REGISTRY_ADDRESS = '192.0.2.10'
const CA_DIR = `/etc/docker/certs.d/${REGISTRY}`
const IMAGE = `${REGISTRY}/shop/web`
/** The command of each tag. Version 2 is the broken release. */
const COMMANDS = { 1: 'exec web', 2: 'echo "missing DATABASE_URL"; exit 1' }
const HOME = '/home/user'

const lab = await labFor(t, 'deliver')
const { client } = lab
const [h1, h2, h3] = lab.hosts as [Host, Host, Host]
const bucket = join(h1.dir, 'bucket')
/** Everything that the commands of the pages have printed. */
let printed = ''

function terminalOn(host: Host): Terminal {
  const bin = join(host.dir, 'bin')
  mkdirSync(bin)
  symlinkSync(join(ROOT, 'deploy', host === client ? 'skein.mjs' : 'skein'), join(bin, 'skein'))
  host.disk.mkdir(HOME)
  return new Terminal(async script => {
    const result = await host.exec(['bash', '-c', script], { timeoutMs: 240_000 })
    printed += result.stdout
    return result
  }, `cd ${HOME}; unset XDG_CONFIG_HOME NODE_OPTIONS; export HOME=${HOME} PATH=${bin}:$PATH`)
}
const outside = terminalOn(client)
const terminals = { h1: terminalOn(h1), h2: terminalOn(h2), h3: terminalOn(h3) }

async function type(terminal: Terminal, command: string): Promise<string> {
  const { code, output } = await terminal.type(`(set -e; ${command})`)
  if (code !== 0) throw new Error(`${command} exited with ${code}: ${output}`)
  return output
}

type Events = NonNullable<WalkthroughSetting['events']>

const pathOf = (page: string): string => `docs/how-to/${page}.md`
const follow = (
  t: Test,
  page: string,
  events: Events,
  adapt = (text: string) => text,
): Promise<string> =>
  followPage(t, pathOf(page), {
    subnet: subnetOf('deliver'),
    terminals: { ...terminals, ci: outside, laptop: outside },
    events,
    adapt,
  })

/** Starts the registry and fills it, leaving no image, login or CA on the nodes. */
async function startRegistry(): Promise<Registry> {
  const { rootPem, ...certificate } = await serverCertificate(REGISTRY)
  await type(outside, `ip address add ${REGISTRY_ADDRESS} dev eth0`)
  for (const terminal of Object.values(terminals))
    await type(terminal, `ip route add ${REGISTRY_ADDRESS} via ${client.address}`)
  for (const host of [...lab.hosts, client]) {
    appendFileSync(join(host.dir, 'etc/hosts'), `${REGISTRY_ADDRESS} ${REGISTRY}\n`)
    host.disk.write(`${HOME}/ca.crt`, rootPem)
  }
  const registry = await Registry.start(client, 443, { address: REGISTRY_ADDRESS, ...certificate })
  registry.user = 'shop'
  setPassword(registry, 'first-word-7')
  const trust = `install -D ca.crt ${CA_DIR}/ca.crt`
  await type(outside, trust)
  await type(terminals.h1, `${trust}; docker login -u shop -p ${registry.password} ${REGISTRY}`)
  for (const [tag, command] of Object.entries(COMMANDS)) {
    const changes = ['-c', `ENV VERSION=${tag}`, '-c', `CMD ${command}`]
    const container = await h1.docker('create', 'skein/tools:1')
    await h1.docker('commit', ...changes, container, `${IMAGE}:${tag}`)
    await h1.docker('rm', container)
    await type(terminals.h1, `docker push ${IMAGE}:${tag}; docker rmi ${IMAGE}:${tag}`)
  }
  await type(terminals.h1, `docker logout ${REGISTRY}; rm ${CA_DIR}/ca.crt`)
  return registry
}

function setPassword(registry: Registry, password: Registry['password']): void {
  registry.setPassword(password)
  for (const host of [h1, client]) host.disk.write(`${HOME}/password.txt`, `${password}\n`)
}

/** Runs Prometheus with the shipped rules, and Alertmanager, on h1. */
async function startMonitoring(): Promise<void> {
  const shipped = readFileSync(join(ROOT, 'deploy/prometheus/prometheus.yml'), 'utf8')
  const config = join(h1.dir, 'prometheus.yml')
  symlinkSync(join(ROOT, 'deploy/prometheus/rules'), join(h1.dir, 'rules'))
  await cluster.run(h1, 'swarm', 'metrics-token', '--out', join(h1.dir, 'credentials'))
  const alerting = "alerting: { alertmanagers: [static_configs: [targets: ['127.0.0.1:9093']]] }"
  writeFileSync(config, `${shipped}\n${alerting}\n`)
  await h1.spawn(
    [
      'prometheus-alertmanager',
      `--config.file=${ROOT}/deploy/examples/monitoring/alertmanager.yml`,
      `--storage.path=${h1.dir}/alertmanager`,
      '--cluster.listen-address=',
    ],
    { logFile: join(h1.dir, 'alertmanager.log') },
  )
  await h1.spawn(
    [
      'prometheus',
      `--config.file=${config}`,
      `--storage.tsdb.path=${h1.dir}/prometheus`,
      // The first notification may be sent before Alertmanager has been discovered.
      '--rules.alert.resend-delay=5s',
    ],
    { logFile: join(h1.dir, 'prometheus.log') },
  )
}

const registry = await startRegistry()
const cluster = await Cluster.up(lab, { encrypted: true })
await startMonitoring()

async function runningTask(): Promise<{ readonly id: string; readonly host: Host }> {
  const find = async (): Promise<Record<string, string> | undefined> =>
    (await cluster.rows(h1, 'service', 'ps', 'shop_web', '-f', 'desired-state=running')).find(row =>
      row['CurrentState']?.startsWith('Running'),
    )
  const row = await until(find, 30_000, () => cluster.run(h1, 'why', 'shop_web'))
  return { id: row['ID'] ?? '', host: lab.host(row['Node'] ?? '') }
}

async function untilServed(): Promise<void> {
  const curl = `curl -sf -m 3 http://${h1.address}:8080/cgi-bin/whoami`
  await until(
    async () => (await type(outside, curl)).includes('version=1 '),
    30_000,
    () => 'version 1 is not being served',
  )
}

/** Checks that a command fails with an error that the page lists in a table. */
async function failsAsListed(
  t: Test,
  page: string,
  [terminal, command]: readonly [Terminal, string],
  error: string,
): Promise<void> {
  const { code, output } = await terminal.type(command)
  t.not(code, 0)
  t.match(output, error)
  t.match(readFileSync(join(ROOT, pathOf(page)), 'utf8'), `| \`${error}\` |`)
}

t.test('private registries', async t => {
  const page = 'private-registries'
  const pullFails = (flags: string, error: string): Promise<void> =>
    failsAsListed(t, page, [terminals.h1, `skein image pull ${flags} ${IMAGE}:1`], error)
  let before = ''
  await follow(t, page, {
    'the CA is unknown': () => pullFails('', 'x509: certificate signed by unknown authority'),
    'change the password': async () => {
      await untilServed()
      before = (await runningTask()).id
      await pullFails('', 'no basic auth credentials')
      setPassword(registry, 'another-word-9')
      await pullFails('--with-registry-auth', 'unauthorized')
    },
    'move the task': async () => {
      const { id, host } = await runningTask()
      t.equal(id, before, 'the rotation restarts no task')
      t.match(await type(terminals.h1, 'skein deploy'), '0 services changed', 'the login is kept')
      for (const other of lab.hosts) if (other !== host) await other.docker('rmi', `${IMAGE}:1`)
      const logged = readFileSync(registry.logFile, 'utf8').length
      await cluster.run(h1, 'node', 'drain', host.name)
      const moved = await runningTask()
      t.match(
        readFileSync(registry.logFile, 'utf8').slice(logged),
        new RegExp(`^${moved.host.address} .*"GET /v2/shop/web/blobs/\\S+ \\S+ 200 `, 'm'),
        'after a move, the new node pulls from the registry with the new password',
      )
      await cluster.run(h1, 'node', 'update', '--availability', 'active', host.name)
      await untilServed()
    },
  })
})

t.test('deploy from CI', async t => {
  const page = 'deploy-from-ci'
  await cluster.run(h1, 'stack', 'rm', 'shop')
  printed = ''
  const tasks = new Set<string>()
  await follow(t, page, {
    'version 1 is served': async () => {
      await untilServed()
      tasks.add((await runningTask()).id)
    },
  })
  t.equal(tasks.size, 1, 'the broken release does not stop the running task')
  t.match(printed, /^exit code 4$/m, 'the broken release fails the job')
  t.notMatch(printed, 'skein service resume', 'a rolled-back update is not offered for resuming')

  const [revoked = '', current = ''] = printed.match(/SKNUSR\S+/g) ?? []
  const ofAnotherCluster = current.replace(/(?<=^SKNUSR-1-)\w+/, old => '0'.repeat(old.length))
  for (const [token, stack, error] of [
    [revoked, 'shop', 'the session or token'],
    [current, 'billing', 'permission denied'],
    [ofAnotherCluster, 'shop', "not issued by the CA of the token's cluster"],
  ] as const) {
    const deploy = `TAG=1 SKEIN_TOKEN=${token} skein -H https://${h1.address} deploy --name ${stack}`
    await failsAsListed(t, page, [outside, deploy], error)
  }
})

t.test('production checklist', async t => {
  const webHost = (await runningTask()).host.name
  const adapt = (text: string): string =>
    text.replace('s3://backups', bucket).replace('--dry-run h2', `--dry-run ${webHost}`)
  await type(
    terminals.h1,
    `echo RESTIC_PASSWORD=checklist > backups.env
    skein secret create backups backups.env
    echo RESTIC_PASSWORD=state > cluster.env
    skein secret create cluster-backups cluster.env
    skein service create --name db --constraint node.hostname!=${webHost} \\
      --mount src=db-data,dst=/data skein/redis:7
    skein volume backup db-data --to ${bucket}/volumes --every 15m --secret backups
    skein cluster backup --to ${bucket}/skein --every 1h --keep 48 --secret cluster-backups`,
  )
  const rule = `ip saddr ${client.address} tcp dport { 2377, 9477 } reject`
  const events: Events = {
    'close the firewall': () =>
      type(
        terminals.h1,
        `nft 'table ip edge { chain in { type filter hook input priority 0; ${rule}; }; }'`,
      ),
    'remove the published ports': () => cluster.run(h1, 'stack', 'rm', 'shop'),
    'deploy with another subnet': async () => {
      const network = 'networks: { default: { ipam: {config: [subnet: 172.29.0.0/20]} } }'
      await type(terminals.h1, `echo '${network}' >> compose.yml; skein deploy`)
      const networks = await cluster.run(h1, 'network', 'ls', '--usage')
      t.match(networks, / ingress .* 172\.28\.0\.0\/16$/m)
      t.match(networks, / shop_default .* 172\.29\.0\.0\/20$/m)
      await untilServed()
    },
  }
  await follow(t, 'production-checklist', events, adapt)
})
