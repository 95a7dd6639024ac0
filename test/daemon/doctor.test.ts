// Goal: `skein doctor` reports what prevents a host from becoming a node, and how to fix it.
// Method: run its checks against canned command output, canned engine responses and test servers.
import { createServer } from 'node:http'
import t, { type Test } from 'tap'
import { evaluateEngine } from '../../daemon/doctor/engine.ts'
import { findingLines, type RunProgram } from '../../daemon/doctor/finding.ts'
import { resticFailure } from '../../agent/volumes/restic/errors.ts'
import { checkPrograms } from '../../daemon/doctor/programs.ts'
import { checkProxy } from '../../daemon/doctor/proxy.ts'
import { parseBuild } from '../../daemon/proxy/binary.ts'
import { type GitHostFacts, evaluateGit } from '../../daemon/doctor/git.ts'
import { checkDisk } from '../../daemon/doctor/host.ts'
import { checkManager, evaluateClockSkew } from '../../daemon/doctor/managers.ts'
import { checkPortOwners, checkPorts } from '../../daemon/doctor/ports.ts'

const HOUR_MS = 3_600_000

const VERSIONS: Readonly<Record<string, string>> = {
  ip: 'ip utility, iproute2-5.15.0, libbpf 0.5.0',
  nft: 'nftables v1.0.2 (Lester Gooch)',
  iptables: 'iptables v1.8.7 (nf_tables)',
  conntrack: 'conntrack v1.4.6 (conntrack-tools)',
  rsync: 'rsync  version 3.2.7  protocol version 31',
  restic: 'restic 0.14.0 compiled with go1.19.8 on linux/amd64',
}
const programs = (outputs: typeof VERSIONS) =>
  checkPrograms(async ([name = '']) => ({ code: 0, output: outputs[name] ?? VERSIONS[name] ?? '' }))

t.test('reports missing tools with their packages, and optional tools only as notes', async t => {
  t.match(await programs({}), { length: 1, 0: { verdict: 'ok' } })
  t.match(await programs({ sh: 'nft\nrestic\n' }), [
    { verdict: 'fault', text: 'missing: nft', next: /^apt install .*nftables/ },
    { verdict: 'note', text: /restic is missing.*back up volumes/ },
  ])
})

t.test("reports the missing programs of Skein's scripts", async t => {
  t.match(await programs({ sh: 'awk\nchattr\nfind\nxargs\n' }), {
    length: 1,
    0: {
      verdict: 'fault',
      text: 'missing: chattr find xargs awk',
      next: 'apt install e2fsprogs findutils mawk, or: dnf install e2fsprogs findutils gawk',
    },
  })
})

t.test('the remedy for an old tool does not install the same version again', async t => {
  t.match(await programs({ restic: 'restic 0.12.1 compiled with go1.18.1' }), [
    { verdict: 'ok' },
    { verdict: 'note', text: 'restic 0.12.1 is too old; 0.14 or newer', next: /restic\/releases/ },
  ])
  t.match(await programs({ ip: 'BusyBox', nft: 'nftables v0.9.0', rsync: 'rsync version 3.1.2' }), [
    { verdict: 'note', text: '"ip -V" printed no version' },
    { verdict: 'fault', text: 'nft 0.9.0 is too old', next: /operating system/ },
    { verdict: 'note', text: /rsync 3.1.2 is too old.*to move volumes/ },
  ])
  t.match(resticFailure('/r', 'unknown flag: --from-repo\n').message, /too old.*restic\/releases/)
  t.match(parseBuild('haproxy', 'HAProxy version 2.4.24-0ubuntu0.22.04.1').defect?.next, /ppa:/)
})

t.test('recommends HAProxy 3.0 only to hosts with an older version', async t => {
  const check = (version: string) =>
    checkProxy(process.execPath, async () => ({
      code: 0,
      output: `HAProxy version ${version} +OPENSSL +LUA`,
    }))
  t.match(await check('2.6.12'), [{ verdict: 'ok', text: /3.0 is recommended/ }])
  t.match(await check('3.0.11'), [{ verdict: 'ok', text: /^HAProxy 3.0.11$/ }])
})

t.test('what Git links need is a fault only if a link needs it', async t => {
  const ready = { missing: [], sandboxError: '', isApiOff: false, hasBuildx: true, hasSops: true }
  const findings = (facts: Partial<GitHostFacts>) =>
    evaluateGit({ ...ready, hasLfs: true, links: [], ...facts })
  const verdicts = (facts: Partial<GitHostFacts>) => findings(facts).map(each => each.verdict)
  const links = [{ credentials: ['token'] }]
  const bare = { missing: ['bwrap', 'ssh', 'ssh-keygen'], hasBuildx: false, hasSops: false }
  t.strictSame(verdicts({ links }), ['ok'])
  t.match(findings(bare), [
    {
      verdict: 'note',
      text: 'bwrap ssh ssh-keygen',
      next: 'apt install bubblewrap openssh-client, or: dnf install bubblewrap openssh-clients',
    },
    { verdict: 'note', text: 'buildx' },
    { verdict: 'note', text: 'sops' },
  ])
  t.strictSame(verdicts({ ...bare, links }), ['fault', 'note', 'note'])
  t.strictSame(verdicts({ hasSops: false, links: [{ credentials: ['age-key'] }] }), ['ok', 'fault'])
  t.match(findings({ links, hasLfs: false })[1], { verdict: 'note', next: 'apt install git-lfs' })
  const broken = { sandboxError: 'bwrap: Unknown option --size', isApiOff: true }
  t.strictSame(verdicts(broken), ['note'])
  t.strictSame(verdicts({ ...broken, links }), ['fault', 'fault'])
})

t.test('reports engines that are too old, unsupported, or have live restore disabled', async t => {
  t.match(evaluateEngine({ Version: '28.5.2', LiveRestoreEnabled: true }), [{ verdict: 'ok' }])
  t.match(evaluateEngine({ Version: '28.5.2', LiveRestoreEnabled: false }), [
    { verdict: 'ok' },
    { verdict: 'note', next: /live-restore/ },
  ])
  t.match(evaluateEngine({ Version: '28.5.2', Swarm: { LocalNodeState: 'active' } }), [
    { verdict: 'ok' },
    { verdict: 'note', next: /^leave it disabled .* Docker Swarm/ },
  ])
  t.match(evaluateEngine({ Version: '19.03.15' }), [
    { verdict: 'fault', text: /19\.03\.15 is too old/ },
  ])
  const snap = { Version: '28.4.0', DockerRootDir: '/var/snap/docker/common/var-lib-docker' }
  t.match(evaluateEngine(snap), [{ verdict: 'fault', text: /snap package is not supported/ }])
  t.match(evaluateEngine({ Version: '4.3.1', Components: [{ Name: 'Podman Engine' }] }), [
    { verdict: 'fault', text: /Podman/ },
  ])
})

/** Starts a local server that responds to every request with its current time. */
async function listening(t: Test): Promise<{ port: number; close: () => Promise<unknown> }> {
  const server = createServer((_, response) => response.end())
  await new Promise<void>(done => server.listen(0, '127.0.0.1', done))
  const close = (): Promise<unknown> => new Promise(done => server.close(done))
  t.teardown(close)
  return { port: (server.address() as { port: number }).port, close }
}
const LINK = 'x dev lo mtu 1500 '

t.test('reports a port that is in use by another process', async t => {
  const { port } = await listening(t)
  t.match(await checkPorts([`127.0.0.1:${port}`], async () => ({ code: 0, output: '' })), [
    { verdict: 'fault', text: new RegExp(`^${port}/tcp`) },
  ])
})

t.test('recognizes the VXLAN devices that a stopped daemon leaves in place', async t => {
  const withDevice = (name: string, port: number) =>
    checkPorts([], async () => ({
      code: 0,
      output: `2: ${name}: <UP> mtu 1450 \\    vxlan id 1 srcport 0 0 dstport ${port} ttl 64\n`,
    }))
  const own = [{ verdict: 'ok', text: "4790/udp (in use by Skein's networks)" }]
  t.match(await withDevice('ovx1001', 4790), own)
  t.notMatch(await withDevice('ovx1001', 4791), own)
  t.notMatch(await withDevice('vxlan0', 4790), own)
})

t.test('distinguishes the ports of a running daemon from those of other processes', async t => {
  const owners: Record<string, string> = {
    '/run/skein/control.sock':
      'u_str LISTEN 0 511 * 0 users:(("node-MainThread",pid=901,fd=25),("node-MainThread",pid=868,fd=25))',
    ':2377': 'LISTEN 0 4096 *:2377 *:* users:(("dockerd",pid=74,fd=31))',
    ':2378': 'LISTEN 0 4096 *:2378 *:*',
    ':9477': 'LISTEN 0 511 0.0.0.0:9477 0.0.0.0:* users:(("node-MainThread",pid=868,fd=26))',
  }
  const ss: RunProgram = async argv => ({ code: 0, output: owners[argv.at(-1) ?? ''] ?? '' })
  const check = (socket: string, ...ports: number[]) =>
    checkPortOwners(
      ports.map(port => `0.0.0.0:${port}`),
      socket,
      ss,
    )
  t.same(await check('/run/skein/control.sock', 9477, 2400), [
    { part: 'ports', verdict: 'ok', text: '9477/tcp, 2400/tcp' },
  ])
  t.match(await check('/run/skein/control.sock', 9477, 2377, 2378), [
    { verdict: 'note', text: '2377/tcp is in use by dockerd (pid 74)' },
    { verdict: 'note', text: '2378/tcp is in use by another process' },
  ])
  t.match(await check('/unknown.sock', 9477), [{ verdict: 'ok', text: /^not checked/ }])
})

t.test('checks the port, packet size and clock offset of a manager', async t => {
  const { port, close } = await listening(t)
  const at = `127.0.0.1:${port}`
  const ping = (passes: (size: string) => boolean): RunProgram => {
    return async argv =>
      argv[0] === 'ping'
        ? { code: passes(argv[argv.indexOf('-s') + 1] ?? '') ? 0 : 1, output: '' }
        : { code: 0, output: LINK }
  }
  const fine = [
    { verdict: 'ok', text: /is reachable/ },
    { part: 'clock', verdict: 'ok' },
  ]
  t.match(
    await checkManager(
      at,
      ping(() => true),
      port,
    ),
    fine,
  )
  t.match(
    await checkManager(
      at,
      ping(() => false),
      port,
    ),
    fine,
    'a manager is not required to respond to ping',
  )
  const [, packets] = await checkManager(
    at,
    ping(size => size !== '1472'),
    port,
  )
  t.match(packets, {
    verdict: 'fault',
    text: /packets of 1500 bytes.*lo/,
    next: /ip link set lo mtu/,
  })
  await close()
  t.match(
    await checkManager(
      at,
      ping(() => true),
      port,
    ),
    [{ verdict: 'fault', next: /firewalls/ }],
  )
  t.match(evaluateClockSkew('m1', 30_000), [{ verdict: 'note', text: '30 s ahead of m1' }])
  t.match(evaluateClockSkew('m1', -2 * HOUR_MS), [{ verdict: 'fault', text: '7200 s behind m1' }])
  t.same(evaluateClockSkew('m1', undefined), [])
})

t.test('reports free disk space', async t => {
  t.match(await checkDisk(t.testdir()), [{ part: 'disk', text: /GB free/ }])
  t.same(
    await checkDisk(`${t.testdir()}/none`),
    [],
    'a missing directory is not an error, because the daemon creates it',
  )
})

t.test('command output cannot control the terminal', async t => {
  const text = findingLines([{ part: 'engine', verdict: 'ok', text: 'a\u001b[2Jb\nc', next: 'x' }])
  t.equal(text, 'ok     engine  a\\x1b[2Jb\\nc\n               next: x\n')
})
