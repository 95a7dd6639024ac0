// Goal: when its host loses power, PostgreSQL automatically resumes accepting writes on another
// node, with everything that was committed before its last backup. A node that cannot reach the
// managers stops the containers that use a volume with a failover policy. A user can force a
// failover that the managers consider unsafe, and override the fence.
// Method: runs one round of `npm run chaos -- --scenario failover`, and runs commands on two
// hosts of a second lab.
import t from 'tap'
import { runFailover } from '../chaos/failover.ts'
import { ensurePackages } from '../lab/install.ts'
import { until } from '../support/cluster.ts'
import { clusterFor, subnetOf } from '../support/e2e.ts'

const LIMIT_MS = 900_000
const STEP_MS = 120_000

t.setTimeout(LIMIT_MS)
// Both tests spend most of their time waiting for a lease to expire.
t.jobs = 2

t.test('a database survives the loss of its host', { timeout: LIMIT_MS }, async t => {
  const log = (line: string): void => t.comment(line)
  const run = { rounds: 1, seed: 1, lab: 'e2e-failover', subnet: subnetOf('failover'), log }
  const { text, failures } = await runFailover(run)
  t.same(failures, [], text)
})

t.test('a container is fenced, and moves on a forced failover', { timeout: LIMIT_MS }, async t => {
  await ensurePackages(['restic'])
  const cluster = await clusterFor(t, 'fence', { hosts: 2, managers: 1 })
  const [h1, h2] = [cluster.lab.host('h1'), cluster.lab.host('h2')]
  const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
  const running = (host: typeof h1): Promise<string> => host.docker('ps', '-q', '-f', 'name=box')
  const waitFor = (what: string, isSo: () => Promise<boolean>): Promise<unknown> =>
    until(isSo, STEP_MS, () => `timed out waiting until ${what}`)

  await skein('node update --availability pause h1')
  const options = '-d --name box --restart always --stop-timeout 600 -v data:/data skein/tools:1'
  const script = 'hostname >> /data/starts; exec sleep 100000'
  const docker = ['docker', '-H', 'unix:///run/skein/skein.sock', 'run', ...options.split(' ')]
  t.match(await h1.exec([...docker, 'sh', '-c', script]), { code: 0 })
  await skein('node update --availability active h1')
  const first = await running(h2)
  await skein('volume backup data --to cluster --every 1h')
  t.match(await skein('volume failover data --after 1h'), /will fail over 1h0m0s after/)
  await skein('volume backup data')
  t.equal(await running(h2), first, 'setting the policy does not restart the container')

  const sole = '--name sole --restart always -l io.skein.exclusive=sole -v sole:/data skein/tools:1'
  await skein('node update --availability pause h1')
  const runSole = [...docker.slice(0, 4), '-d', ...sole.split(' '), 'sleep', '100000']
  t.match(await h1.exec(runSole), { code: 0 })
  await skein('node update --availability active h1')
  const source = '{{range .Mounts}}{{if eq .Destination "/.skein-lease"}}{{.Source}}{{end}}{{end}}'
  await cluster.stopDaemon(h2)
  // A reboot empties the tmpfs.
  await h2.exec(['rm', (await h2.docker('inspect', '-f', source, 'sole')).trim()])
  await t.rejects(h2.docker('restart', '-t', '0', 'sole'), /no such file|does not exist/)
  await cluster.startDaemon(h2)
  const isSoleUp = async () => (await h2.docker('ps', '-q', '-f', 'name=sole')) !== ''
  await waitFor('the exclusive container runs with a lease', isSoleUp)
  t.match(await h1.exec([...docker.slice(0, 3), 'rm', '-f', 'sole']), { code: 0 })

  const ledger = (): Promise<string> => h2.docker('ps', '-q', '-f', 'name=ledger')
  await skein('network create --driver overlay inner')
  await skein(
    'service create --name ledger --init --network inner --constraint node.hostname==h2 --mount source=ledger,target=/data,volume-exclusive=true skein/tools:1 sleep 100000',
  )
  const original = await ledger()
  const unfence = () => cluster.skein(h2, 'node', 'unfence', '--yes')
  t.match(await unfence(), { code: 1, stderr: /connected to the leader/ })

  await cluster.stopDaemon(h1, 'SIGKILL')
  await waitFor('the container is fenced', async () => (await running(h2)) === '')
  await waitFor('the service is fenced', async () => (await ledger()) === '')
  t.match(await unfence(), { code: 1, stdout: /box is not running.*ledger.1 is running/s })
  await cluster.startDaemon(h1)
  await waitFor('the container is recreated', async () => (await running(h2)) !== '')
  await skein('volume backup data')

  t.equal(await ledger(), original, 'the unfenced task keeps running when the managers return')

  await cluster.stopDaemon(h2)
  await waitFor('h2 is down', async () => /h2 +Down/.test(await skein('node ls')))
  const rejected = await cluster.skein(h1, 'volume', 'failover', 'data')
  t.match(rejected, { code: 1, stderr: /daemon on h2 exited.*--force/s })
  t.match(await skein('volume failover data --force'), /data is now on h1: .* of writes were lost/)
  await waitFor('the container is running on h1', async () => (await running(h1)) !== '')
  const starts = await h1.docker('exec', (await running(h1)).trim(), 'cat', '/data/starts')
  t.ok(starts.trim().split('\n').length >= 2, 'the volume has the data from both earlier starts')
  t.match(await skein('events --no-follow --since 1h'), /h2 → h1: restored the backup from/)
})
