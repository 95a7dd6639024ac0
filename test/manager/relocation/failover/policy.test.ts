// Goal: the backup and failover settings of volumes can be set, shown, preserved, exported, rolled
// back and removed through a deploy, with the same checks and permissions as the equivalent
// commands.
// Method: deploy Compose files through the console API of an in-memory manager.
import t from 'tap'
import { explain } from '../../../../manager/scheduler/explain.ts'
import { make } from '../../../../proto/codec.ts'
import { NodeState, StackChange, v1 } from '../../../../proto/index.ts'
import { parseCompose } from '../../../../services/compose/parse.ts'
import { policyOf } from '../../../../services/backup/volume-policy.ts'
import { roundTrip, type StackConsole, stackConsole } from '../../../compose/round-trip.ts'
import { ROOT } from '../../../daemon/api/https/fixture.ts'
import { aNode } from '../../api/fixture.ts'

const BACKUP = 'backup: { to: cluster, every: 1m, mode: pause }'
const BOTH = `${BACKUP}, failover: { after: 2m, max_age: 10m }`

const file = (policy: string, service = ''): string => `name: shop
services:
  db: { image: 'db:1', volumes: ['data:/data'], ${service} }
volumes:
  data: ${policy === '' ? '{}' : `{ x-skein: { ${policy} } }`}
`
const stored = ({ store }: StackConsole) => store.view(tx => tx.resolve('volume', 'shop_data'))

t.test(
  'a deploy sets the policy of a volume without data, and the stack history records it',
  async t => {
    const manager = await stackConsole(t)
    const deploy = async (policy: string, dryRun = false): Promise<readonly string[]> => {
      const { steps } = await manager.deployAs('shop', file(policy), dryRun)
      t.notOk(steps.some(({ replacesTasks }) => replacesTasks))
      return steps.flatMap(({ kind, change, details }) =>
        kind === 'volume' ? [StackChange[change], ...details] : [],
      )
    }
    const plan = [
      'ADD',
      'backup to cluster every 1m0s, pauses its containers, keeps last 10, all within 1h, 24 hourly, 10 daily',
      'failover after 2m0s, to a backup at most 10m0s old',
    ]
    t.same(await deploy(BOTH, true), plan)
    t.same(
      manager.store.view(tx => tx.list('volume')),
      [],
    )
    t.same(await deploy(BOTH), plan)
    const first = stored(manager)
    t.same(await deploy(BOTH), ['KEEP'])
    t.equal(stored(manager), first)
    t.strictSame(await roundTrip(manager, 'shop', 'shop'), [])
    t.same(await deploy(''), ['CHANGE', 'no scheduled backups', 'no failover'])
    const rollBack = (revision: number) =>
      manager.control.rollBackStack(make(v1.RollBackStackRequest, { name: 'shop', revision }), ROOT)
    await rollBack(1)
    t.same(policyOf(stored(manager)), policyOf(first))
    await rollBack(2)
    t.match(stored(manager), { failover: null, backup: { everyMs: 0, repository: 'cluster' } })
    await deploy(BOTH)
    await manager.control.removeStack({ name: 'shop' }, ROOT)
    t.match(stored(manager), { failover: null, backup: { everyMs: 0 } })
  },
)

t.test('a deploy sets retention rules, and leaves the default of release 0.3 alone', async t => {
  const manager = await stackConsole(t)
  const deploy = (keep: string) =>
    manager.deployAs('shop', file(`backup: { to: cluster, every: 1m, ${keep} }`))
  await deploy('keep: { last: 2, within: 2d, monthly: 6 }')
  t.has(stored(manager).backup?.retention, { last: 2, withinMs: 172_800_000, monthly: 6, daily: 0 })
  t.strictSame(await roundTrip(manager, 'shop', 'shop'), [])
  await t.rejects(deploy('keep: {}'), /at least one rule/)
  await t.rejects(deploy('keep: { last: 1, dayly: 7 }'), /dayly/)
  await deploy('keep: 10')
  await deploy('')
  t.has(stored(manager).backup, { keep: 10, retention: null })
})

t.test('a deploy preserves settings that were made with a command', async t => {
  const manager = await stackConsole(t)
  await manager.deployAs('admin', file(BOTH))
  await manager.store.update(tx => tx.update('volume', { ...stored(manager), policyStack: '' }))
  await manager.deployAs('admin', file(''))
  t.ok(stored(manager).failover)
  await manager.control.setVolumeFailover({ id: 'shop_data', policy: null }, ROOT)
  t.equal(stored(manager).failover, null)
})

t.test(
  'setting a repository requires the same permissions as a backup, unless it is unchanged',
  async t => {
    const manager = await stackConsole(t)
    const own =
      "backup: { to: 'rest:https://me:private@backups/x', every: 1h, keep: 3, secret: key }"
    const text = `${file(own)}secrets: { key: { external: true } }`
    const spec = make(v1.SecretSpec, {
      annotations: { name: 'key' },
      data: Buffer.from('RESTIC_PASSWORD=b'),
    })
    await manager.control.createSecret({ spec }, ROOT)
    await t.rejects(manager.deployAs('shop', text), /requires the \\"host\\" permission/)
    await t.rejects(
      manager.deployAs('shop', file('backup: { to: cluster, every: 1m, before: sync }')),
      /exec/,
    )
    await manager.deployAs('admin', text)
    const exported = await manager.exportAs('shop', 'shop')
    t.notMatch(exported, /private/)
    for (const role of ['admin', 'shop'] as const)
      t.strictSame(await roundTrip(manager, role, 'shop'), [])
    await t.rejects(
      manager.deployAs('shop', exported.replace('keep: 3', 'keep: 1')),
      /requires the \\"host\\" permission/,
    )
    await t.rejects(
      manager.deployAs('shop', exported.replace('backups/x', 'other/x')),
      /placeholder/,
    )
    const foreign = file(BACKUP)
      .replace('name: shop', 'name: crm')
      .replace("volumes: ['data:/data'],", '')
    await t.rejects(
      manager.deployAs('admin', foreign.replace('data: {', 'data: { name: shop_data,')),
      /another stack/,
    )
  },
)

t.test('a policy that cannot work is rejected', async t => {
  const manager = await stackConsole(t)
  const rejected: readonly (readonly [string, RegExp])[] = [
    [file('failover: { after: 2m }'), /requires scheduled backups/],
    [file(`${BACKUP}, failover: { after: 30s }`), /failover delay \(30s\) must be at least/],
    [file(`${BACKUP}, failover: { max_age: 1m }`), /longer than the backup interval/],
    [file('backup: { to: /mnt/b, every: 1m }, failover: {}'), /that other nodes can read/],
    [file('backup: { to: cluster, every: 5s }'), /at least 1 minute/],
    [file('backup: { to: cluster, every: 1m, secret: x }'), /is not declared/],
    [file(BOTH, 'deploy: { replicas: 2 }'), /single copy/],
    [file(BOTH, 'deploy: { mode: global }'), /single copy/],
    [file(BOTH, 'x-skein: { volumes: { data: { locality: preferred } } }'), /preferred/],
    [file(BOTH, 'x-skein: { volumes: { data: { per_slot: true } } }'), /for each slot/],
    [file(BOTH).replace('data: {', 'data: { external: true,'), /external volume/],
  ]
  for (const [text, error] of rejected) await t.rejects(manager.deployAs('admin', text), error)
  const two = `${file(BOTH).replace("'data:/data'", "'data:/data', 'log:/log'")}  log:\n`
  const { warnings } = await manager.deployAs('admin', two)
  t.match(warnings.join(), 'mounted together with volume shop_log, which has no failover policy')
  await manager.store.update(tx =>
    tx.update('volume', { ...stored(manager), copies: [make(v1.VolumeCopy, { nodeId: 'm1' })] }),
  )
  const settings = make(v1.VolumeBackup, { repository: '/mnt/nas' })
  const update = { fields: ['repository', 'everyMs'], destination: 'cluster' }
  const request = make(v1.BackupVolumeRequest, { id: 'shop_data', settings, update })
  await t.rejects(manager.control.backupVolume(request, ROOT), /requires scheduled backups/)
  await t.rejects(
    manager.control.failoverVolume({ id: 'shop_data', toNode: '', force: true }, ROOT),
    /its node is not down/,
  )
})

t.test('a pending task reports when its volume will fail over, or why it cannot', async t => {
  const manager = await stackConsole(t)
  const { store } = manager
  const [service] = (await manager.deployAs('admin', file(BOTH))).services
  const copies = [make(v1.VolumeCopy, { nodeId: 'n9' })]
  await store.update(tx => {
    tx.create('node', aNode('n9', { state: NodeState.DOWN }))
    tx.update('volume', { ...stored(manager), copies })
  })
  const task = {
    ...make(v1.Task, { id: 't', slot: 1, serviceId: service?.id ?? '' }),
    spec: service?.spec?.task ?? null,
  }
  const why = (): string => store.view(tx => JSON.stringify(explain(task, tx, 0)))
  t.match(
    why(),
    /is down; volume shop_data will fail over .* for 2m0s; .*volume failover shop_data/,
  )
  await store.update(tx => tx.update('volume', { ...stored(manager), failoverObstacle: 'too old' }))
  t.match(why(), 'which is down; volume shop_data cannot fail over: too old')
})

t.test('all settings are exported, and backups follow a new version of their secret', async t => {
  const manager = await stackConsole(t)
  const held =
    'to: cluster, every: 5m, copies: 2, mode: stop, before: sync, before_service: shop_db'
  await manager.deployAs('admin', file(`backup: { ${held} }, failover: {}`))
  t.match(stored(manager), {
    backup: { copies: 2, stop: true, before: 'sync', beforeService: 'shop_db' },
    failover: { afterMs: 120_000, maxAgeMs: 900_000 },
  })
  t.strictSame(await roundTrip(manager, 'admin', 'shop'), [])
  const text = `${file('backup: { to: s3://b/x, every: 1h, secret: key }')}secrets: { key: { environment: KEY } }`
  for (const KEY of ['RESTIC_PASSWORD=a', 'RESTIC_PASSWORD=a\nB=c']) {
    const options = { fileName: 'compose.yaml', env: { KEY } }
    await manager.deployFiles(parseCompose(text, options), options)
    const secret = manager.store.view(tx =>
      tx.resolve('secret', stored(manager).backup?.secret ?? ''),
    )
    t.equal(Buffer.from(secret.spec?.data ?? []).toString(), KEY)
    t.strictSame(await roundTrip(manager, 'admin', 'shop'), [])
  }
})

t.test('the plan warns if a new volume would have nowhere to fail over to', async t => {
  const manager = await stackConsole(t)
  await manager.store.update(tx => {
    for (const id of ['n8', 'n9'])
      tx.create('node', {
        ...aNode(id),
        description: make(v1.NodeDescription, { hostname: id, logFormat: 6 }),
      })
  })
  const warnings = async (service: string): Promise<string> =>
    (await manager.deployAs('admin', file(BOTH, service), true)).warnings.join()
  t.notMatch(await warnings(''), /fail over/)
  t.match(
    await warnings('deploy: { placement: { constraints: [node.hostname==n8] } }'),
    /volume shop_data cannot fail over if its node is lost: .*on n9: constraint not satisfied/,
  )
})

t.test('the plan warns if the cluster is too small for the copies of a backup', async t => {
  const manager = await stackConsole(t)
  const warnings = async (copies: number): Promise<string> => {
    const text = file(`backup: { to: cluster, every: 1m, copies: ${copies} }`)
    return JSON.stringify((await manager.deployAs('shop', text, true)).warnings)
  }
  await manager.store.update(tx =>
    tx
      .list('node')
      .slice(1)
      .forEach(({ id }) => tx.delete('node', id)),
  )
  t.match(await warnings(1), /shop_data cannot be backed up .* only one node; add a node/)
  await manager.store.update(tx => tx.create('node', aNode('second')))
  t.notMatch(await warnings(1), /shop_data/)
  t.match(await warnings(2), /only 1 of 2 backup copies/)
})
