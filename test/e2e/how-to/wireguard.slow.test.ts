// Goal: the WireGuard page works as typed, and the cluster copes with what VPNs do to a host:
// routes in other tables, which renumbering resolves, and rules that overwrite packet marks.
// Method: follows the page on two hosts. An outside client calls h1, and the tasks run on h2.
import { resolve } from 'node:path'
import t from 'tap'
import type { Host } from '../../lab/lab.ts'
import { Cluster, until } from '../../support/cluster.ts'
import { labFor, subnetOf } from '../../support/e2e.ts'
import { followPage } from '../../support/walkthrough/follow.ts'
import { Terminal } from '../../support/walkthrough/terminal.ts'

const DEPLOY = resolve(import.meta.dirname, '../../../deploy')
const WAIT_MS = 90_000
const LIMIT = { timeout: 400_000 }
const QUICK = '--stop-signal SIGKILL --update-monitor 200ms --update-order start-first'
/** Tailscale uses the priority `mangle`, at which the order depends on which program starts first. */
const TAILSCALE = `table ip tailscale {
  chain PREROUTING {
    type filter hook prerouting priority mangle + 1;
    ct state established,related meta mark set ct mark & 0x00ff0000
  }
}`

t.setTimeout(900_000)
const lab = await labFor(t, 'wireguard', 2)
const [h1, h2] = [lab.host('h1'), lab.host('h2')]
const cluster = new Cluster(lab)
await Promise.all(lab.hosts.map(host => cluster.startDaemon(host)))

const skein = (line: string) => cluster.skein(h1, ...line.split(' '))
const run = (line: string) => cluster.run(h1, ...line.split(' '))
const waitFor = (what: string, poll: () => Promise<boolean>) => until(poll, WAIT_MS, () => what)

async function sh(host: Host, script: string): Promise<string> {
  const { code, stdout, stderr } = await host.exec(['sh', '-c', script])
  if (code !== 0) throw new Error(`${script}: ${stderr}`)
  return stdout.trim()
}

/** Waits until consecutive requests succeed, and reach the given number of tasks. */
function untilServedBy(tasks: number): Promise<unknown> {
  const request = `curl -fsS -m 5 http://${h1.address}:8080/cgi-bin/whoami`
  return waitFor(`${tasks} tasks should respond`, async () => {
    const text = await sh(lab.client, Array(4).fill(request).join(' && '))
    return new Set(text.match(/^host=\S+/gm)).size === tasks
  })
}

t.test('the page works as typed', LIMIT, async t => {
  const keys = new Map<string, string>()
  const terminals: Record<string, Terminal> = {}
  for (const host of lab.hosts) {
    await sh(host, 'mount -t tmpfs tmpfs /etc/wireguard')
    terminals[host.name] = new Terminal(
      script => host.exec(['bash', '-c', script], { timeoutMs: 300_000 }),
      `export PATH=${DEPLOY}:$PATH; cd /srv`,
    )
  }
  await followPage(t, 'docs/how-to/connect-with-wireguard.md', {
    subnet: subnetOf('wireguard'),
    terminals,
    adapt: text =>
      text
        .replace('nginx:1', `${QUICK} skein/tools:1 web 80`)
        .replace(/PUBLIC_KEY_OF_(h\d)/, (_, name: string) => keys.get(name) ?? ''),
    events: {
      'the keys are copied': async () => {
        for (const host of lab.hosts)
          keys.set(host.name, await sh(host, 'wg pubkey < /etc/wireguard/wg0.key'))
      },
    },
  })
})

t.test('a later overlap is reported, and renumbering resolves it', LIMIT, async t => {
  await sh(h2, 'ip route add 10.48.77.0/24 dev wg0 table 52 && ip rule add pref 5270 lookup 52')
  await waitFor('the overlap should be reported', async () =>
    (await skein('node ls')).stderr.includes('overlaps the route 10.48.77.0/24 on h2'),
  )
  await untilServedBy(1)
  const renumber = 'network update ingress --subnet 198.18.0.0/16'
  t.match(await run(`${renumber} --no-restart`), '10.48.0.0/16 remains in use by:\n  service web')
  await run('service scale web=2')
  await untilServedBy(2)
  t.match(await run(`${renumber} --yes`), /will be restarted.*\n {2}web\n/)
  await untilServedBy(2)
  await waitFor(
    'nothing should remain of the previous subnet',
    async () => !(await sh(h2, 'ip -4 addr; ip rule; nft list ruleset')).includes('10.48.'),
  )
  t.notMatch((await skein('network ls')).stderr, 'overlaps')
})

t.test("replies return through the entry node despite Tailscale's rules", LIMIT, async t => {
  for (const host of lab.hosts)
    await sh(host, `echo '${TAILSCALE}' | nft -f - && sysctl net.ipv4.conf.all.src_valid_mark=1`)
  t.match(
    await sh(lab.client, `curl -fsS -m 20 http://${h1.address}:8080/cgi-bin/whoami`),
    lab.client.address,
  )
})
