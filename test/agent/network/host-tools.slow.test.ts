// Goal: networks work with other distributions' ip and nft, and `skein doctor` fails otherwise.
// Method: run the real tools in a temporary namespace, behind scripts that imitate their defects.
import t from 'tap'
import { applyKernel, readKernel } from '../../../agent/network/kernel/apply.ts'
import { diffKernel } from '../../../agent/network/kernel/diff.ts'
import { planNetworks } from '../../../agent/network/plan/plan.ts'
import type { Commands } from '../../../agent/tools/commands.ts'
import { checkNetworking, inTemporaryNamespace } from '../../../daemon/doctor/network.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'
import { aState, aTable } from './builders.ts'

const INVALID_JSON = `ip "$@" | sed -u 's/"info_kind":"vxlan",/&fan-map /'`
const CRASH = `ip "$@" | sed -u '/"info_kind":"vxlan"/Q139' || kill -KILL $$`
const NOTICE = `printf 'notice: unknown attribute ' >&2`
const VXLAN = 'link add ovx1001 type vxlan id 4097 local 192.0.2.1 dstport 4790 nolearning ttl 64'

const quick = (commands: Commands, line: string, input: string) =>
  (commands.quick ?? commands).run(line.split(' '), `${input}\n`, 20_000)

/** Programs a network, and returns whether its VXLAN device was deleted. */
async function isRecreated(commands: Commands, address = '192.0.2.1'): Promise<boolean> {
  const { networks } = planNetworks({ ...aState([aTable(1, ['h1', 'h2'])]), address }, 1500)
  const changes = diffKernel(await readKernel(commands, networks), networks)
  const [failure] = await applyKernel(commands, { ...changes, sysctls: [] })
  if (failure) throw new Error(failure.message)
  return changes.ip.some(({ text }) => text === 'link del ovx1001')
}

for (const [name, tools] of Object.entries({
  'the installed tools': {},
  'an ip that prints invalid JSON for VXLAN details': { ip: INVALID_JSON },
  'an ip that crashes on VXLAN details': { ip: CRASH },
  'an nft without an interactive mode': { nft: '[[ " $* " = *" -i "* ]] && exit 1; exec nft "$@"' },
}))
  t.test(`sets up networks with ${name}`, async t => {
    wrapTools(t, tools)
    t.match(await checkNetworking(), [{ verdict: 'ok', text: /^VXLAN/ }])
  })

for (const [name, tools, text] of [
  ['no VXLAN support', { ip: `sed -u 's/type vxlan.*/type no/' | ip "$@"` }, /vxlan.*device type/],
  ['unreadable listings', { ip: `ip "$@" | sed -u 's/"mtu"/mtu/'` }, /did not print JSON/],
  ['incomplete listings', { bridge: `bridge "$@" | sed -u 's/"dst"/"to"/g'` }, /had no effect/],
  ['another nft format', { nft: `nft "$@" | sed -u 's/^\t/ /'` }, /nft does not list/],
  ['no namespaces', { unshare: 'echo not permitted >&2; exit 1' }, /unshare.*not permitted/],
] as const)
  t.test(`doctor reports ${name}`, async t => {
    wrapTools(t, tools)
    t.match(await checkNetworking(), [{ verdict: 'fault', text }])
  })

t.test('a notice on stderr is neither output nor a failure', async t => {
  wrapTools(t, { ip: `while read -r line; do ${NOTICE}; echo "$line"; done | ip "$@"` })
  await inTemporaryNamespace(async commands => {
    const listed = await quick(commands, 'ip -j -4 -d -force -batch -', 'neigh show')
    t.match(listed, { code: 0, stdout: /^\[\]\n$/, stderr: 'notice' })
    t.match(await quick(commands, 'ip -force -batch -', 'link set lo up'), { code: 0 })
  })
})

t.test('bridge reports the result of each change', async t => {
  await inTemporaryNamespace(async commands => {
    await isRecreated(commands)
    const codes: number[] = []
    for (const device of ['ovx1001', 'none', 'ovx1001']) {
      const change = `link set dev ${device} hairpin on`
      codes.push((await quick(commands, 'bridge -force -batch -', change)).code)
    }
    t.same(codes, [0, 1, 0])
  })
})

t.test('nft receives no invalid command, and each error belongs to its own request', async t => {
  wrapTools(t, { nft: `sed -u '/^[a-z0-9]*$/d' | nft "$@"` })
  await inTemporaryNamespace(async commands => {
    const codes: number[] = []
    for (let round = 0; round < 10; round++)
      for (const input of ['add table ip t', 'add chain ip none c'])
        codes.push((await quick(commands, 'nft -f -', input)).code)
    t.equal(codes.join(''), '01'.repeat(10))
  })
})

t.test("keeps an earlier release's VXLAN device until its settings change", async t => {
  await inTemporaryNamespace(async commands => {
    await quick(commands, 'ip -force -batch -', VXLAN)
    t.equal(await isRecreated(commands), false)
    wrapTools(t, { ip: INVALID_JSON })
    t.equal(await isRecreated(commands), false, 'the details are needed only once')
    t.equal(await isRecreated(commands, '192.0.2.9'), true)
  })
})

t.test('replaces a VXLAN device with unknown settings once', async t => {
  wrapTools(t, { ip: CRASH })
  await inTemporaryNamespace(async commands => {
    await quick(commands, 'ip -force -batch -', VXLAN)
    t.same([await isRecreated(commands), await isRecreated(commands)], [true, false])
  })
})

t.test("a bridge's former virtual IP can become its address", async t => {
  await inTemporaryNamespace(async commands => {
    const apply = async (address: string, virtualIp: string) => {
      const table = aTable(1, ['h1'], {
        gateways: [{ nodeId: 'h1', address }],
        services: [{ serviceId: 's', virtualIp }],
      })
      const { networks } = planNetworks(aState([table]), 1500)
      const changes = diffKernel(await readKernel(commands, networks), networks)
      await applyKernel(commands, { ...changes, sysctls: [] })
    }
    await apply('10.1.0.253', '10.1.0.252')
    await apply('10.1.0.252', '10.1.0.253')
    const { stdout } = await commands.run('ip route show table local'.split(' '), '', 20_000)
    t.match(stdout, /^local 10.1.0.252 dev ovb1001 proto kernel/m)
    t.match(stdout, /^local 10.1.0.253 dev ovb1001 proto 79/m)
  })
})
