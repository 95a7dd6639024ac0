// Goal: a change of a volume's driver options takes effect, or is reported until it does.
// Method: deploy to in-memory agents, and sample the running tasks in virtual time.
import t, { type Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import { MountType, type ServiceSpecInit, type Task, v1 } from '../../../../proto/index.ts'
import { changedChecks, recordCheck } from '../../../../manager/data/volumes/driver-options.ts'
import { STACK_LABEL } from '../../../../services/compose/stack.ts'
import { outdatedOptionsFinding } from '../../../../services/status/volume-options.ts'
import { SECOND } from '../../world.ts'
import { aStack, spec, withClients } from './fixture.ts'

const { INTERRUPTION, DATA_LEFT_BEHIND } = v1.StepMark.Kind
const nfs = (device: string) => ({ type: 'nfs', o: 'addr=files', device })

function services(volumeOptions: Record<string, string>, image = 'v1'): ServiceSpecInit[] {
  const volumeLabels = { [STACK_LABEL]: 'shop' }
  const mount = { type: MountType.VOLUME, source: 'shop_data', target: '/data', volumeLabels }
  const task = { container: { mounts: [{ ...mount, volumeOptions }] } }
  const rollout = { dependsOn: [{ service: 'db' }] }
  return [
    spec('db', image, { task, replicated: { replicas: 2 } }),
    spec('web', image, { task, rollout }),
  ]
}

const deviceOf = ({ spec }: Task) => spec?.container?.mounts[0]?.volumeOptions['device']

async function aShop(t: Test) {
  const stack = withClients(await aStack(t))
  const { w } = stack
  const tasks = () =>
    w.store
      .view(tx => tx.list('task'))
      .filter(({ status }) => status?.state === v1.TaskState.RUNNING)
  /** Whether tasks with different devices ever run together. */
  const mixes = async (): Promise<boolean> => {
    let isMixed = false
    for (let step = 0; step < 150; step++) {
      await stack.run(200)
      isMixed ||= new Set(tasks().map(deviceOf)).size > 1
    }
    return isMixed
  }
  return { ...stack, tasks, mixes }
}

t.test('stops all users of a share whose export changes, and can be rolled back', async t => {
  const { deploy, start, tasks, mixes, back, run } = await aShop(t)
  await deploy(services(nfs(':/old')))
  t.same(
    tasks().flatMap(({ storage }) => storage?.recreatedVolumes ?? []),
    [],
  )
  const { steps, warnings } = make(v1.DeployStackResponse, await start(services(nfs(':/new'))))
  t.same(Object.fromEntries(steps.map(({ name, marks }) => [name, marks.map(m => m.kind)])), {
    db: [INTERRUPTION],
    web: [INTERRUPTION],
    shop_data: [DATA_LEFT_BEHIND],
  })
  t.notMatch(warnings.join(), /not in effect/)
  t.notOk(await mixes())
  const state = () =>
    tasks().map(task => `${deviceOf(task)} ${task.storage?.recreatedVolumes.join()}`)
  t.same(state(), Array(3).fill(':/new shop_data'))
  await back(1)
  await run(15 * SECOND)
  t.same(state(), Array(3).fill(':/old shop_data'))
})

t.test('never recreates a volume that has data of its own', async t => {
  const { deploy, tasks } = await aShop(t)
  await deploy(services({}))
  const { warnings } = await deploy(services(nfs(':/new')))
  t.match(warnings?.join(), /not in effect.*can delete its data.*skein volume rm shop_data/)
  t.same(
    tasks().flatMap(({ storage }) => storage?.recreatedVolumes ?? []),
    [],
  )
})

t.test('reports options that an earlier release did not apply, until they match', async t => {
  const { deploy, w } = await aShop(t)
  const file = services(nfs(':/new'))
  const list = (device: string) =>
    w.store.update(tx => {
      const volume = { Name: 'shop_data', Driver: 'local', Options: nfs(device) }
      for (const check of changedChecks(tx, 'n1', [{ nodeId: 'n1', volume }]))
        recordCheck(tx, check, 'volume')
    })
  const finding = () =>
    w.store.view(tx =>
      outdatedOptionsFinding(
        tx.byName('volume', 'shop_data')[0] ?? make(v1.Volume, {}),
        new Map(tx.list('node').map(node => [node.id, node])),
      ),
    )
  await deploy(file)
  await list(':/old')
  t.match((await deploy(file)).warnings?.join(), /not in effect on n1.*skein volume rm shop_data/)
  t.match(finding(), { code: 'volume-outdated', nodes: ['n1'] })
  await list(':/new')
  t.notMatch((await deploy(file)).warnings?.join(), /not in effect/)
  t.equal(finding(), undefined)
})
