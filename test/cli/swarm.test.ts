// Goal: the familiar Swarm commands update and show the cluster's settings and keys.
// Method: run CLI commands over gRPC against the real control API with an in-memory store.
import t from 'tap'
import { createRoot } from '../../manager/nodes/ca/root.ts'
import { make } from '../../proto/codec.ts'
import { NodeRole, v1 } from '../../proto/index.ts'
import { seededRandom } from '../../runtime/random.ts'
import { realControl } from './real-control.ts'

t.test('update changes only the specified settings', async t => {
  const { skein, store } = await realControl(t)
  const before = store.view(tx => tx.cluster().spec)
  const updated = await skein(
    ...'swarm update --cert-expiry 720h --task-history-limit 9'.split(' '),
    ...'--dispatcher-heartbeat 11s --node-down-grace 30s'.split(' '),
  )
  t.match(updated, { code: 0, stdout: 'Swarm updated.\n' })
  t.same(
    store.view(tx => tx.cluster().spec),
    {
      ...before,
      certificateValidityMs: 720 * 3_600_000,
      taskHistoryLimit: 9,
      heartbeatMs: 11_000,
      nodeDownGraceMs: 30_000,
    },
  )
  t.match(await skein('swarm', 'update'), { code: 125, stderr: /no settings to update/ })
  t.match(await skein('swarm', 'update', '--cert-expiry', '15m'), {
    code: 1,
    stderr: /minimum certificate expiry time is 1 h/,
  })
})

t.test('enables and disables encryption for new networks', async t => {
  const { skein, store } = await realControl(t)
  for (const [text, encryptNetworks] of [
    ['--encrypt-networks', true],
    ['--encrypt-networks=false', false],
  ] as const) {
    t.match(await skein('swarm', 'update', text), { code: 0 })
    t.match(
      store.view(tx => tx.cluster().spec),
      { encryptNetworks },
    )
  }
})

t.test(
  'autolock shows its key once; unlock-key shows it, rotates it, and reports when there is none',
  async t => {
    const { skein } = await realControl(t)
    t.match(await skein('swarm', 'unlock-key'), { code: 1, stderr: /no unlock key is set/ })
    t.match(await skein('swarm', 'unlock-key', '--rotate'), {
      code: 1,
      stderr: /cannot rotate because autolock is not turned on/,
    })
    const on = await skein('swarm', 'update', '--autolock')
    t.match(on, { code: 0, stdout: /skein swarm unlock[\s\S]*SKNKEY-1-/ })
    const key = /SKNKEY-1-\S+/.exec(on.stdout)?.[0]
    t.equal((await skein('swarm', 'unlock-key', '-q')).stdout, `${key}\n`)
    t.notMatch((await skein('swarm', 'update', '--autolock=true')).stdout, /SKNKEY/)
    const rotated = await skein('swarm', 'unlock-key', '--rotate')
    t.match(rotated.stdout, /Successfully rotated manager unlock key/)
    t.notOk(rotated.stdout.includes(String(key)))
    t.match(await skein('swarm', 'update', '--autolock=false'), { stdout: 'Swarm updated.\n' })
    t.match(await skein('swarm', 'unlock-key'), { code: 1 })
  },
)

t.test('unlock reads the key, but fails without reading it if the node is not locked', async t => {
  const asked: string[] = []
  let state = 'inactive'
  const { skein, stdin } = await realControl(t, {
    info: async () => make(v1.LocalInfoResponse, { state }),
    unlock: async ({ key }) => {
      asked.push(key)
      return {}
    },
  })
  t.match(await skein('swarm', 'unlock'), { code: 1, stderr: /this node is not part of a swarm/ })
  state = 'active'
  t.match(await skein('swarm', 'unlock'), { code: 1, stderr: /swarm is not locked/ })
  t.same(asked, [])
  state = 'locked'
  t.equal(
    (await skein('swarm', 'info')).stdout,
    'State: locked\n',
    'a locked node reports only its state',
  )
  stdin.text = 'SKNKEY-1-abc\n'
  t.match(await skein('swarm', 'unlock'), { code: 0 })
  t.same(asked, ['SKNKEY-1-abc'])
})

t.test('rotating a join token changes it', async t => {
  const { skein } = await realControl(t)
  const token = async (...flags: string[]) =>
    (await skein('swarm', 'join-token', '-q', ...flags)).stdout
  const before = await token('worker')
  t.match(before, /^SKNTKN-1-/)
  const manager = await token('manager')
  t.not(await token('--rotate', 'worker'), before)
  t.equal(await token('manager'), manager)
})

t.test(
  'ca shows the root certificate, starts a rotation and lists the nodes that it is waiting for',
  async t => {
    const { skein, store } = await realControl(t)
    const root = store.view(tx => tx.cluster().rootCa?.certificatePem ?? '')
    t.equal((await skein('swarm', 'ca')).stdout, `${root.trim()}\n`)
    t.match(await skein('swarm', 'ca', '--cert-expiry', '2h'), {
      code: 125,
      stderr: /--cert-expiry requires the --rotate flag/,
    })
    const waited = await skein(...'swarm ca --rotate --cert-expiry 2h --timeout 1ms'.split(' '))
    t.match(waited, {
      code: 3,
      stderr:
        /rotated TLS certificates: 0\/1 nodes[\s\S]*timed out waiting for these nodes.*host-m1/,
    })
    t.match(
      store.view(tx => tx.cluster()),
      {
        spec: { certificateValidityMs: 7_200_000 },
        rootCa: { issueNext: false, certificatePem: root },
      },
    )
    t.match(await skein('swarm', 'ca', '--rotate', '-d'), {
      code: 1,
      stderr: /rotation is already in progress/,
    })
  },
)

t.test(
  'external CAs keep their order and root certificates, and errors identify the invalid field',
  async t => {
    const { skein, store, files } = await realControl(t)
    const own = store.view(tx => tx.cluster().rootCa?.certificatePem ?? '').trim()
    const nowMs = Date.UTC(2030, 0, 1)
    const other = await createRoot({ clusterId: 'x', nowMs, random: seededRandom(3) })
    files.set('root.pem', other.certificatePem)
    files.set('bad.pem', 'nothing of the kind')
    files.set('key.pem', other.keyPem)
    const urls = ['https://a.example/sign', 'https://b.example/sign']
    const [a, b] = urls.map(url => `protocol=cfssl,url=${url}`)
    const set = (...cas: string[]) =>
      skein('swarm', 'update', ...cas.flatMap(ca => ['--external-ca', ca]))
    t.match(await set(String(a), `${b},cacert=root.pem`), { code: 0, stdout: 'Swarm updated.\n' })
    t.match(
      store.view(tx => tx.cluster().spec?.externalCas),
      [
        { protocol: 'cfssl', url: urls[0], rootPem: own },
        { protocol: 'cfssl', url: urls[1], rootPem: other.certificatePem.trim() },
      ],
    )
    const wrong: readonly (readonly [string, number, RegExp])[] = [
      ['protocol=cfssl', 125, /needs a url= parameter/],
      [`url=${urls[0]}`, 125, /needs a protocol= parameter/],
      ['protocol=acme,url=https://x', 125, /unrecognized external CA protocol acme/],
      ['cfssl', 125, /invalid field 'cfssl' must be a key=value pair/],
      [`${a},cacert=bad.pem`, 125, /cacert: bad.pem must be in PEM format/],
      ['protocol=cfssl,url=http://x/sign', 1, /http:\/\/x\/sign: the URL must begin with https/],
      ['protocol=cfssl,url=nowhere', 1, /"nowhere" is not a valid URL/],
      [`${a},label=x`, 1, /option label is not supported by the cfssl protocol/],
    ]
    for (const [text, code, stderr] of wrong) t.match(await set(text), { code, stderr })
    t.equal(
      store.view(tx => tx.cluster().spec?.externalCas.length),
      2,
      'a rejected update is not partially applied',
    )
    t.match(await set(''), { code: 0 })
    t.equal(
      store.view(tx => tx.cluster().spec?.externalCas.length),
      0,
    )

    const ca = (...flags: string[]) => skein('swarm', 'ca', ...flags)
    t.match(await ca('--ca-cert', 'root.pem'), { code: 125, stderr: /requires the --rotate flag/ })
    const rotate = (...flags: string[]) => ca('--rotate', '-d', ...flags)
    t.match(await rotate('--ca-cert', 'root.pem'), { code: 125, stderr: /--ca-key flag and\/or/ })
    t.match(await rotate('--ca-key', 'key.pem'), {
      code: 125,
      stderr: /requires the --ca-cert flag/,
    })
    t.match(await rotate('--external-ca', String(a)), {
      code: 125,
      stderr: /requires the --ca-cert/,
    })
    t.match(await rotate('--ca-cert', 'bad.pem', '--ca-key', 'key.pem'), { code: 125 })
    t.match(await rotate('--ca-cert', 'root.pem', '--external-ca', String(a)), {
      code: 1,
      stderr: /no external CA for the new root is reachable: https:\/\/a.example/,
    })
    t.match(await rotate('--ca-cert', 'root.pem', '--ca-key', 'key.pem'), { code: 0 })
    t.equal(
      store.view(tx => tx.cluster().rootCa?.nextCertificatePem),
      other.certificatePem.trim(),
    )
  },
)

t.test('node ls shows which nodes have a certificate from the new root CA', async t => {
  const { skein, store } = await realControl(t)
  const { digest = '' } = store.view(tx => tx.cluster().rootCa) ?? {}
  const status = async () => (await skein('node', 'ls', '--format', '{{.TLSStatus}}')).stdout.trim()
  t.equal(await status(), 'Unknown')
  await store.update(tx => {
    const node = tx.resolve('node', 'm1')
    const description = node.description && { ...node.description, certificateIssuer: digest }
    tx.update('node', { ...node, description })
  })
  t.equal(await status(), 'Ready')
  await skein('swarm', 'ca', '--rotate', '-d')
  t.equal(await status(), 'Needs Rotation')
})

t.test('a join token is read from a file or standard input', async t => {
  const asked: string[] = []
  const { skein, files } = await realControl(t, {
    join: async ({ token }) => {
      asked.push(token)
      return { nodeId: 'n2', role: NodeRole.WORKER, manager: 'm:2377' }
    },
  })
  files.set('token', '\ufeffSKNTKN-1-x-y\r\n')
  const { code, stdout } = await skein('swarm', 'join', '--token-file', 'token', '10.0.0.1')
  t.match({ code, stdout }, { code: 0, stdout: 'This node joined a swarm as a worker.\n' })
  t.same(asked, ['SKNTKN-1-x-y'])
  for (const flags of [[], ['--token', 'a', '--token-file', 'token']])
    t.match(await skein('swarm', 'join', ...flags, '10.0.0.1'), {
      code: 125,
      stderr: /specify the join token with exactly one of --token and --token-file/,
    })
})

t.test(
  'metrics-token keeps its token until it is rotated, and needs upgraded managers',
  async t => {
    const { skein, store } = await realControl(t)
    const { stdout: token } = await skein('swarm', 'metrics-token')
    t.match(token, /^SKNMET-1-[0-9a-z]{50}\n$/)
    t.equal((await skein('swarm', 'metrics-token')).stdout, token)
    const { stdout: rotated } = await skein('swarm', 'metrics-token', '--rotate')
    t.not(rotated, token)
    const addOutdated = (id: string, manager: object | null): Promise<unknown> =>
      store.update(tx => {
        const description = { hostname: id, skeinVersion: '0.6.0' }
        tx.create('node', make(v1.Node, { id, spec: {}, description, manager }))
      })
    await addOutdated('old-worker', null)
    t.equal((await skein('swarm', 'metrics-token')).stdout, rotated)
    await addOutdated('old-manager', {})
    t.match(await skein('swarm', 'metrics-token'), {
      code: 1,
      stderr: /the metrics token is not available .* earlier release: old-manager;/,
    })
  },
)
