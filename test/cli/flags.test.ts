// Goal: Docker's flags have the same meaning in Skein, and unknown values are rejected rather than
// ignored.
// Method: parse flag values as users type them. Every rejection must be a usage error (exit code
// 125).
import t, { type Test } from 'tap'
import { Command } from 'commander'
import { Exit, Failure } from '../../cli/failure.ts'
import { matchExact, matchPrefix, parseFilters } from '../../cli/filters.ts'
import { capability, parseDevice, parseUlimit } from '../../cli/flags/container.ts'
import { parseMount } from '../../cli/flags/mount.ts'
import { parsePublish } from '../../cli/flags/port.ts'
import { parseAddresses, parseNetwork, parsePayload } from '../../cli/flags/reference.ts'
import {
  csv,
  durationMs,
  envEntries,
  pairs,
  wholeNumber,
  splitCommand,
  parseTime,
} from '../../cli/flags/values.ts'
import { readGlobals } from '../../cli/globals.ts'
import { normalizeBooleanFlags } from '../../cli/program.ts'
import { parsePair } from '../../cli/commands/service/scale.ts'
import { networkSpec } from '../../cli/commands/network/create.ts'
import {
  ClientIp,
  MountType,
  PortProtocol,
  PublishMode,
  VolumeLocality,
} from '../../proto/index.ts'

function assertUsageError(t: Test, work: () => unknown, about: RegExp): void {
  try {
    work()
  } catch (error) {
    const failure = error instanceof Failure ? error : undefined
    t.equal(failure?.exit, Exit.USAGE, String(about))
    t.match(failure?.message ?? String(error), about)
    return
  }
  t.fail(`expected an error matching ${about}`)
}

t.test('parses every form of --publish', async t => {
  t.match(parsePublish('8080:80'), [{ published: 8080, target: 80, mode: PublishMode.INGRESS }])
  t.match(parsePublish('80'), [{ published: 0, target: 80 }])
  t.match(parsePublish('53:53/udp'), [{ protocol: PortProtocol.UDP }])
  t.match(parsePublish('8000-8002:80-82'), [
    { published: 8000, target: 80 },
    { published: 8001, target: 81 },
    { published: 8002, target: 82 },
  ])
  t.match(parsePublish('10.0.0.5:8080:80'), [{ published: 8080, target: 80, hostIp: '10.0.0.5' }])
  t.match(parsePublish('10.0.0.0/24:53:53/udp'), [{ published: 53, hostIp: '10.0.0.0/24' }])
  t.match(parsePublish('10.0.0.5::80'), [{ published: 0, target: 80, hostIp: '10.0.0.5' }])
  t.match(parsePublish('target=80,client_ip=proxy_protocol,host_ip=10.0.0.5'), [
    { target: 80, clientIp: ClientIp.PROXY_PROTOCOL, hostIp: '10.0.0.5' },
  ])
  assertUsageError(t, () => parsePublish('[::1]:8080:80'), /not a valid host IPv4 address/)
  assertUsageError(t, () => parsePublish('target=80,client_ip=real'), /client_ip|real/)
  t.match(parsePublish('published=8080,target=80,protocol=sctp,mode=host'), [
    { published: 8080, target: 80, protocol: PortProtocol.SCTP, mode: PublishMode.HOST },
  ])
  assertUsageError(t, () => parsePublish('8000-8001:80-82'), /must be the same size/)
  assertUsageError(t, () => parsePublish('80/icmp'), /not one of tcp/)
  assertUsageError(t, () => parsePublish('0'), /not a valid port number/)
  assertUsageError(t, () => parsePublish('70000:80'), /not a valid port number/)
  assertUsageError(t, () => parsePublish('published=8080'), /missing target/)
  assertUsageError(t, () => parsePublish('target=80,speed=9'), /invalid field key speed/)
})

t.test('--mount', async t => {
  t.match(parseMount('source=data,target=/data'), { type: MountType.VOLUME, source: 'data' })
  t.match(parseMount('type=bind,src=/a,dst=/b,readonly,bind-propagation=rshared'), {
    type: MountType.BIND,
    source: '/a',
    target: '/b',
    readOnly: true,
    bindPropagation: 'rshared',
  })
  t.match(parseMount('type=tmpfs,target=/t,tmpfs-size=64m,tmpfs-mode=1770'), {
    tmpfsSizeBytes: 64 * 1024 ** 2,
    tmpfsMode: 0o1770,
  })
  t.match(
    parseMount(
      'source=d,target=/d,"volume-opt=o=addr=10.0.0.1,rw",volume-locality=preferred,volume-exclusive,volume-shared=false',
    ),
    {
      volumeExclusive: true,
      volumeShared: false,
      volumeOptions: { o: 'addr=10.0.0.1,rw' },
      volumeLocality: VolumeLocality.PREFERRED,
    },
  )
  assertUsageError(t, () => parseMount('source=data'), /target is required/)
  assertUsageError(t, () => parseMount('type=bind,target=/x'), /source is required/)
  assertUsageError(t, () => parseMount('type=tmpfs,target=/x,source=y'), /source cannot be set/)
  assertUsageError(t, () => parseMount('type=tmpfs,target=/x,volume-nocopy'), /cannot be used/)
  assertUsageError(t, () => parseMount('type=disk,target=/x'), /not one of bind/)
  assertUsageError(t, () => parseMount('target=/x,speed=1'), /unexpected key "speed"/)
})

t.test('--network, --address, --secret', async t => {
  t.match(parseNetwork('front'), { target: 'front', aliases: { length: 0 } })
  t.match(parseNetwork('name=front,alias=a,alias=b,ip=10.0.1.5,driver-opt=k=v'), {
    target: 'front',
    aliases: ['a', 'b'],
    addresses: ['10.0.1.5'],
    driverOptions: { k: 'v' },
  })
  assertUsageError(t, () => parseNetwork('alias=a'), /name is missing/)
  t.same(parseAddresses('redis=172.38.0.11,172.38.0.12'), {
    network: 'redis',
    addresses: ['172.38.0.11', '172.38.0.12'],
  })
  assertUsageError(t, () => parseAddresses('redis=172.38.0.300'), /not an IP address/)
  t.same(parsePayload('pw', '--secret'), {
    source: 'pw',
    file: { name: '', uid: '0', gid: '0', mode: 0o444, onChange: '' },
  })
  t.match(parsePayload('source=pw,target=p,uid=99,mode=0400', '--secret'), {
    file: { name: 'p', uid: '99', mode: 0o400 },
  })
  t.equal(parsePayload('src=a,on-change=signal:HUP', '--config').file.onChange, 'signal:HUP')
  assertUsageError(t, () => parsePayload('source=pw,mode=rwx', '--secret'), /not a valid octal/)
})

t.test('parses simple flag values', async t => {
  t.same(parseUlimit('nofile=1024:2048'), { name: 'nofile', soft: 1024, hard: 2048 })
  t.same(parseUlimit('core=-1'), { name: 'core', soft: -1, hard: -1 })
  assertUsageError(t, () => parseUlimit('nofile=9:1'), /must not exceed the hard/)
  t.match(parseDevice('/dev/fuse'), { pathInContainer: '/dev/fuse', permissions: 'rwm' })
  t.match(parseDevice('/dev/a:/dev/b:r'), { pathInContainer: '/dev/b', permissions: 'r' })
  t.match(parseDevice('/dev/a:rw'), { pathInContainer: '/dev/a', permissions: 'rw' })
  t.equal(capability('net_admin'), 'CAP_NET_ADMIN')
  t.equal(capability('all'), 'ALL')
  t.equal(durationMs('--x', '1m30s'), 90_000)
  t.equal(durationMs('--x', undefined), undefined)
  assertUsageError(t, () => durationMs('--x', '-1s'), /negative/)
  assertUsageError(t, () => durationMs('--x', 'soon'), /--x: invalid duration/)
  assertUsageError(t, () => wholeNumber('--n', '1.5'), /must be an integer/)
  assertUsageError(t, () => wholeNumber('--n', '-1'), /at least 0/)
  t.same(pairs('--label', ['a=1', 'b', 'c=x=y']), { a: '1', b: '', c: 'x=y' })
  assertUsageError(t, () => pairs('--label', ['=1']), /the key is empty/)
  t.same(csv('--m', 'a,"b,c",d""'.replace('d""', 'd')), ['a', 'b,c', 'd'])
  assertUsageError(t, () => csv('--m', 'a,"b'), /quote/)
  t.same(splitCommand('--args', `sh -c 'echo "x y"'`), ['sh', '-c', 'echo "x y"'])
  assertUsageError(t, () => splitCommand('--args', `sh 'x`), /--args/)
})

t.test(
  'environment: files are read first, the last entry for a name wins, and bare names use the caller’s value',
  async t => {
    const file = { name: 'x.env', text: '# comment\nA=1\nB=2\n\nC\n' }
    t.same(envEntries(['B=3', 'D', 'E'], [file], { C: 'c', D: 'd' }), [
      'A=1',
      'C=c',
      'B=3',
      'D=d',
      'E',
    ])
    assertUsageError(t, () => envEntries([], [{ name: 'x.env', text: 'A B=1' }], {}), /x\.env:1/)
  },
)

t.test('filters', async t => {
  const filters = parseFilters(['name=we', 'name=ap', 'label=a=1', 'label=b'], ['name', 'label'])
  t.ok(matchPrefix(filters, 'name', 'WEB'), 'matches any value of a key, ignoring case')
  t.notOk(matchPrefix(filters, 'name', 'db'))
  t.ok(matchPrefix(filters, 'id', 'anything'), 'a key without a filter matches everything')
  t.ok(parseFilters(['name=ro'], ['name']).part('name', 'front'))
  t.notOk(matchExact(parseFilters(['role=man'], ['role']), 'role', 'manager'))
  t.ok(filters.labels('label', { a: '1', b: 'x' }), 'all label filters must match')
  t.notOk(filters.labels('label', { a: '2', b: 'x' }))
  t.notOk(filters.labels('label', undefined))
  assertUsageError(t, () => parseFilters(['color=red'], ['name']), /invalid filter "color"/)
  assertUsageError(t, () => parseFilters(['name'], ['name']), /key=value/)
})

t.test('parses global flags before the command', async t => {
  t.match(readGlobals(['-H', 'unix:///x', '--color=never', 'service', 'ls', '-q'], {}), {
    host: 'unix:///x',
    color: 'never',
    rest: ['service', 'ls', '-q'],
  })
  t.match(readGlobals(['ps'], { SKEIN_HOST: 'unix:///y', SKEIN_PROGRESS: 'plain' }), {
    host: 'unix:///y',
    progress: 'plain',
  })
  t.equal(readGlobals(['ps'], {}).host, undefined)
  t.same(readGlobals(['--version'], {}).rest, ['--version'])
  assertUsageError(t, () => readGlobals(['--color', 'red'], {}), /not one of auto/)
  assertUsageError(t, () => readGlobals(['-H'], {}), /requires a value/)
})

t.test('--flag=false works as in docker, except in arguments that are passed through', async t => {
  const command = new Command('create')
    .option('-d, --detach')
    .option('--init')
    .option('--no-init')
    .option('--name <n>')
    .argument('<image>')
    .argument('[args...]')
  const given = ['service', 'create', '--detach=false', '--init=false', '--name', 'x=true']
  t.same(normalizeBooleanFlags([...given, 'img', '--detach=false'], command), [
    'service',
    'create',
    '--no-init',
    '--name',
    'x=true',
    'img',
    '--detach=false',
  ])
  t.same(normalizeBooleanFlags(['service', 'create', '-d=true', 'img'], command), [
    'service',
    'create',
    '-d',
    'img',
  ])
})

t.test('parses positional arguments', async t => {
  t.same(parsePair('web=5'), { name: 'web', replicas: 5 })
  for (const text of ['web', 'web=', 'web=-1', 'web=x', '=3', 'a=1=2']) {
    assertUsageError(t, () => parsePair(text), /scale specifier|replicas value/)
  }
  t.equal(parseTime('--since', '5m', 1_000_000), 700_000)
  t.equal(parseTime('--since', '1.5', 0), 1_500)
  t.equal(parseTime('--since', '2026-01-02T00:00:00Z', 0), Date.UTC(2026, 0, 2))
  assertUsageError(t, () => parseTime('--since', 'noon', 0), /invalid duration/)
  const overlay = networkSpec('n', {
    driver: 'overlay',
    subnet: ['10.1.0.0/16'],
    opt: ['encrypted', 'mtu=1400'],
  })
  t.match(overlay, { encrypted: true, mtu: 1400, ipam: [{ subnet: '10.1.0.0/16', gateway: '' }] })
  t.same(overlay.driverOptions, {})
  t.match(networkSpec('n', { driver: 'overlay', opt: ['encrypted=false'] }), {
    encrypted: false,
    driverOptions: { encrypted: 'false' },
  })
  assertUsageError(
    t,
    () => networkSpec('n', { driver: 'overlay', gateway: ['10.1.0.1'] }),
    /requires a matching --subnet/,
  )
})
