// Goal: the pages on rebooting hosts, shutting down the cluster and replacing nodes work as typed,
// and the database keeps its data throughout.
// Method: follows the pages on three managers that run a web service, Redis on a volume and a
// standalone container. Lab hosts share this machine's kernel and files, so commands that would
// upgrade or stop a host never run: the lab powers the host off and on instead.
import { resolve } from 'node:path'
import t, { type Test } from 'tap'
import type { Host } from '../../lab/lab.ts'
import { until } from '../../support/cluster.ts'
import { clusterFor, subnetOf } from '../../support/e2e.ts'
import { followPage, type WalkthroughSetting } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const LIMIT_MS = 900_000
const STEP_MS = 45_000
const DEPLOY = resolve(import.meta.dirname, '../../../deploy')
/** The commands of the pages that an event or nothing replaces. */
const REPLACED = /^(apt-get update && apt-get upgrade|reboot|poweroff)$/
/** All other commands must start like this and must not match AFFECTS_MACHINE. */
const ALLOWED = /^(true$|skein )/
const AFFECTS_MACHINE =
  /\b(reboot|poweroff|shutdown|halt|kexec|telinit|systemctl|apt|aptitude|dpkg|dnf|yum)\b/
/** Moves a daemon's wall clock past the 90 days for which node certificates are valid. */
const MONTHS_LATER = {
  LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1',
  FAKETIME: '+100d',
  FAKETIME_DONT_FAKE_MONOTONIC: '1',
  DONT_FAKE_MONOTONIC: '1',
  NO_FAKE_STAT: '1',
}

class GuardedTerminal extends Terminal {
  override async type(command: string): ReturnType<Terminal['type']> {
    if (!ALLOWED.test(command) || AFFECTS_MACHINE.test(command))
      throw new Error(`"${command}" would affect the machine that runs the lab`)
    return super.type(command)
  }
}

t.setTimeout(LIMIT_MS)

t.test('a command that would affect this machine never runs', async t => {
  const terminal = new GuardedTerminal(() => Promise.reject(new Error('the command ran')))
  for (const command of ['reboot', 'init 0', 'skein info && poweroff', 'apt-get upgrade'])
    await t.rejects(terminal.type(command), /would affect the machine/)
})

t.test('hosts are maintained as the manual describes', { timeout: LIMIT_MS }, async t => {
  let clock = {}
  let unlockKey = ''
  const options = { hosts: 4, members: 3, liveRestore: false, daemonEnv: () => clock }
  const cluster = await clusterFor(t, 'maintain', { ...options, encrypted: true })
  const { lab } = cluster
  const [h1, h2, h3, h4] = [lab.host('h1'), lab.host('h2'), lab.host('h3'), lab.host('h4')]

  const skein = (line: string): Promise<string> => cluster.run(h1, ...line.split(' '))
  const waitFor = <T>(what: string, poll: () => Promise<T | false>): Promise<T> =>
    until(poll, STEP_MS, () => `timed out waiting until ${what}`)
  const untilDown = (host: Host): Promise<unknown> =>
    waitFor(`${host.name} is down`, async () =>
      new RegExp(`${host.name} +Down`).test(await skein('node ls')),
    )
  const containerOn = (host: Host, name: string): Promise<string> =>
    host.docker('ps', '-q', '-f', `name=${name}`)
  const redis = (...args: string[]): Promise<{ node: string; reply: string }> =>
    waitFor('the database responds', async () => {
      const [task] = await cluster.running(h1, 'db')
      if (!task) return false
      const host = lab.host(task.node)
      const reply = await host.docker('exec', await containerOn(host, 'db.1'), 'redis-cli', ...args)
      return !reply.startsWith('LOADING') && { node: task.node, reply }
    })
  const untilServed = (): Promise<unknown> =>
    waitFor('the web service responds', async () => {
      const { code } = await h1.exec(['curl', '-fsm', '5', `http://${h1.address}:8080/`])
      return code === 0
    })
  /** Stops a host in the same order as systemd. */
  const powerOff = async (host: Host): Promise<void> => {
    await cluster.stopDaemon(host)
    await host.stopEngine()
    await host.kill()
  }
  const powerOn = async (host: Host): Promise<void> => {
    await host.start()
    await cluster.startDaemon(host)
  }
  /** The reader enters the unlock key at any prompt. */
  const terminalOn = (host: Host): Terminal =>
    new GuardedTerminal(
      script => host.exec(['bash', '-c', script], { input: unlockKey, timeoutMs: 300_000 }),
      `export PATH=${DEPLOY}:$PATH; cd /srv`,
    )
  const follow = (t: Test, page: string, events: NonNullable<WalkthroughSetting['events']>) =>
    followPage(t, `docs/how-to/${page}.md`, {
      subnet: subnetOf('maintain'),
      terminals: Object.fromEntries(lab.hosts.map(host => [host.name, terminalOn(host)])),
      adapt: text => text.replace(REPLACED, 'true'),
      events,
    })

  for (const name of ['h1', 'h3']) await skein(`node update --availability pause ${name}`)
  const mount = 'type=volume,source=db-data,target=/data'
  const server = 'redis-server --appendonly yes --appendfsync always'
  await skein(`service create -d --name db --mount ${mount} skein/redis:7 ${server}`)
  const docker = 'docker -H unix:///run/skein/skein.sock'
  const run = `${docker} run -d --name tool --restart always skein/tools:1 web`
  t.match(await h1.exec(run.split(' ')), { code: 0 })
  await redis('set', 'orders', '42')
  for (const name of ['h1', 'h3']) await skein(`node update --availability active ${name}`)
  await skein('service create --name web --replicas 3 -p 8080:80 skein/tools:1 web')

  await t.test('patch and reboot', { timeout: 0 }, async t => {
    await follow(t, 'patch-and-reboot', {
      'h2 reboots': async () => {
        await powerOff(h2)
        await untilDown(h2)
        await untilServed()
        t.same(await cluster.running(h1, 'db'), [], 'the database waits for its node')
        await waitFor('the standalone container runs on another node', async () =>
          Boolean((await containerOn(h1, 'tool')) || (await containerOn(h3, 'tool'))),
        )
        await powerOn(h2)
      },
    })
    t.same(await redis('get', 'orders'), { node: 'h2', reply: '42' })
    await waitFor('h2 runs a web task again', async () => (await containerOn(h2, 'web')) !== '')
  })

  await t.test('shut down and start', { timeout: 0 }, async t => {
    await skein('swarm update --autolock=true')
    unlockKey = await skein('swarm unlock-key -q')
    await redis('set', 'orders', '43')
    const members = [h1, h2, h3]
    const tools = () => Promise.all(members.map(host => containerOn(host, 'tool')))
    const before = await tools()
    await follow(t, 'shut-down-and-start', {
      'the hosts power off': async () => {
        const leader = await waitFor(
          'there is a leader',
          async () => (await cluster.leader()) ?? false,
        )
        await Promise.all(members.filter(host => host !== leader).map(powerOff))
        await powerOff(leader)
        clock = MONTHS_LATER
      },
      'the hosts power on': () => Promise.all(members.map(powerOn)),
    })
    t.same(await redis('get', 'orders'), { node: 'h2', reply: '43' })
    t.same(await tools(), before, 'the standalone container was not recreated')
    await untilServed()
  })

  await t.test('replace a node', { timeout: 0 }, async t => {
    await Promise.all([
      cluster.startDaemon(h4),
      skein('volume backup db-data --to cluster --every 1h'),
    ])
    await follow(t, 'replace-a-node', {
      'h3 dies with the database': async () => {
        const moved = await redis('get', 'orders')
        t.not(moved.node, 'h2', 'the database left the retired node')
        t.equal(moved.reply, '43', 'with its data')
        if (moved.node !== 'h3') await skein('volume move db-data --to h3')
        await redis('set', 'orders', '44')
        await skein('volume backup db-data')
        await redis('set', 'orders', '45')
        await h3.kill()
        await untilDown(h3)
      },
    })
    t.equal((await redis('get', 'orders')).reply, '44', 'the database has the backed-up data')
    await untilServed()
  })
})
