// Goal: the doctors name the firewall and the fix when the firewall is certain to be a cause, and
// report nothing otherwise.
// Method: run the checks against recorded and constructed listings.
import t, { type Test } from 'tap'
import { firewallProblems } from '../../agent/network/doctor/firewall.ts'
import { planNetworks } from '../../agent/network/plan/plan.ts'
import { checkFirewall } from '../../daemon/doctor/firewall.ts'
import { aState, aTable } from '../agent/network/builders.ts'
import { nftTable, recorded, RulesetModel } from '../agent/network/host-firewall/ruleset-model.ts'

interface Rules {
  readonly nft?: string
  readonly filter?: string
  readonly nat?: string
}

function model({ nft = '', filter = '', nat }: Rules): RulesetModel {
  const rules = new RulesetModel()
  rules.nft = nft
  rules.iptables['iptables filter'] = filter
  if (nat !== undefined) rules.iptables['iptables nat'] = nat
  return rules
}

/** Returns the findings as text, for a host that has overlay devices and known peers. */
async function doctor(t: Test, rules: Rules, isMember = false, proxyConfig = ''): Promise<string> {
  const dataDir = t.testdir({
    ...(isMember && { identity: { 'node.pem': '' } }),
    proxy: { 'haproxy.cfg': proxyConfig },
  })
  const config = { dataDir, runDir: dataDir, listen: '0.0.0.0:2377', volumeListen: '0.0.0.0:2378' }
  const findings = await checkFirewall(config, async argv => {
    if (argv.includes('route')) return { code: 0, output: 'default via 192.0.2.9 dev eth0\n' }
    if (argv[0] === 'ip') return { code: 0, output: '3: docker0: <UP>\n4: ovb1001: <UP>\n' }
    if (argv.includes('peers')) return { code: 0, output: 'elements = { 192.0.2.2 }' }
    const { code, stdout } = await model(rules).run(argv)
    return { code, output: stdout }
  })
  return findings.map(({ verdict, text, next = '' }) => `${verdict}: ${text}: ${next}`).join('\n')
}

const CLOSED = 'blocks 2377/tcp, 2378/tcp, 4790/udp, 51840/udp from other hosts'
const input = (...rules: string[]): string => nftTable('inet f', { c: ['input drop', ...rules] })

t.test("the proxy's closed ports are a note while the node serves routes", async t => {
  const config = 'frontend web\n  bind 0.0.0.0:80\n  bind :::80 v6only\n  bind :8443 ssl\n'
  t.match(
    await doctor(t, { filter: recorded('ufw') }, false, config),
    '\nnote: ufw blocks 80/tcp, 8443/tcp from other hosts: ufw allow 80/tcp && ufw allow 8443/tcp',
  )
})

t.test('closed ports', async t => {
  t.equal(await doctor(t, { filter: recorded('ufw') }), `note: ufw ${CLOSED}: ufw allow Skein`)
  t.equal(
    await doctor(t, { nft: recorded('firewalld') }),
    `note: firewalld ${CLOSED}: firewall-cmd --permanent --add-service=skein && firewall-cmd --reload`,
  )
  const unrelated = [
    'ct state vmap { invalid : drop, established : accept }',
    'iif "lo" accept',
    'ip protocol icmp accept',
    'tcp dport { 22, 2370-2377, 4790 } accept',
    'udp dport 2378 accept',
  ]
  t.equal(
    await doctor(t, { nft: input(...unrelated, 'udp dport 51840 accept') }),
    'note: nftables table inet f blocks 2378/tcp, 4790/udp from other hosts: add these rules to the input chain of table inet f: tcp dport 2378 accept; udp dport 4790 accept',
  )
})

t.test('a rule opens no port if it is for other packets, or follows a catch-all', async t => {
  const reject = '-j REJECT --reject-with icmp-host-prohibited'
  const iptables = (rule: string, ...later: string[]): Rules => ({
    filter: `-P INPUT ACCEPT\n${[rule, reject, ...later].map(it => `-A INPUT ${it}\n`).join('')}`,
  })
  for (const rules of [
    iptables('-p udp -m udp --sport 123 -j ACCEPT'),
    iptables('-p tcp -m multiport --sports 80,443 -j ACCEPT'),
    iptables('-i tailscale0 -j ACCEPT'),
    iptables('! -i eth+ -j ACCEPT'),
    iptables('-p gre -j ACCEPT'),
    iptables('-i lo -j ACCEPT', '-p tcp -m tcp --dport 2377 -j ACCEPT'),
    { nft: input('udp sport { 53, 123 } accept', 'iifname { "wg0", "tun*" } accept') },
  ])
    t.match(await doctor(t, rules), CLOSED, JSON.stringify(rules))
  for (const rules of [
    iptables('-i eth+ -j ACCEPT'),
    iptables('! -i wg0 -j ACCEPT'),
    { nft: input('th sport 1024-65535 accept') },
    { nft: input('th dport != 22 accept') },
    { nft: input('iifname { "lo", "eth0" } accept') },
    { nft: input('iifname @trusted accept') },
  ])
    t.match(await doctor(t, rules), /^ok: /, JSON.stringify(rules))
})

t.test('ports that may be open', async t => {
  const trusted = `${recorded('ufw')}-A ufw-user-input -s 10.0.0.0/24 -j ACCEPT\n`
  for (const rules of [
    {},
    { filter: trusted },
    { nft: recorded('firewalld-open') },
    { nft: input('iifname "eth0" accept') },
    { nft: input('th dport @cluster accept') },
  ])
    t.match(await doctor(t, rules), /^ok: [^\n]*$/)
})

t.test('a member with peers', async t => {
  const found = await doctor(t, { filter: `${recorded('ufw')}-N DOCKER\n` }, true)
  t.match(found, /^fault: ufw blocks .*\nfault: ufw lacks the rules .*: iptables -w 5 -I INPUT 1 /)
})

t.test('a table that Skein cannot change', async t => {
  const nft = nftTable('inet f', { c: ['input drop', 'iifname "eth0" accept'] }, 'owner')
  t.equal(
    await doctor(t, { nft }),
    'note: nftables table inet f lacks the rules for DNS queries and container traffic; another program owns the table, so Skein cannot add them: add these rules to the definition of table inet f: chain c: ct mark and 0xfffc0000 == 0x4f540000 accept comment "skein-marked"; chain c: iifname "ovwg0" udp dport 4791 accept comment "skein-tunnel"',
  )
})

t.test('missing NAT rules', async t => {
  const missing = /^fault: Docker Engine's NAT rules are missing/
  t.match(await doctor(t, { nat: '-P POSTROUTING ACCEPT\n' }), missing)
  t.match(await doctor(t, { nat: '-N DOCKER\n' }), missing, 'after iptables -t nat -F')
  const masquerade = ['type nat hook postrouting priority srcnat; policy accept;', 'masquerade']
  t.match(await doctor(t, { nat: '', nft: nftTable('ip skein', { masquerade }) }), missing)
  t.match(await doctor(t, { nat: '', nft: nftTable('ip own', { masquerade }) }), /^ok/)
})

t.test('the engine’s nftables backend', async t => {
  const rules = { nat: '', nft: nftTable('ip docker-bridges', {}) }
  t.match(await doctor(t, rules), /^note: .*nftables backend[^\n]*$/)
  const encrypted = { encrypted: true, routed: true }
  const affected = aTable(2, ['h1'], { ...encrypted, internal: true, name: 'back' })
  const { networks } = planNetworks(aState([aTable(1, ['h1'], encrypted), affected]), 1500)
  t.match(await firewallProblems(model(rules), networks), {
    length: 1,
    0: { what: /nftables backend drops traffic between hosts on network back,/ },
  })
})
