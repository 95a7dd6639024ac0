// Goal: a `pre_start` step inherits its service's settings as in Docker Compose 5.6, so it never
// has more privileges than the file gives it.
// Method: deploy with the real CLI to simulated nodes, and read the containers that start.
import t, { type Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { type ContainerSpec, v1 } from '../../proto/index.ts'
import { hidden } from '../../services/permissions/field.ts'
import { SERVICE_SPEC } from '../../services/permissions/specs.ts'
import { isStepTask } from '../../services/release/pre-start.ts'
import { aCluster } from './cluster.ts'

const SERVICE = {
  image: 'site:1',
  entrypoint: 'start',
  command: 'serve',
  user: '1000',
  group_add: ['20'],
  privileged: true,
  read_only: true,
  cap_drop: ['ALL'],
}
const INHERITED = {
  command: ['start'],
  args: ['serve'],
  user: '1000',
  groups: ['20'],
  privileged: true,
  readOnly: true,
  capDrop: ['ALL'],
  capAdd: [],
}

const file = (...pre_start: object[]) => ({
  'compose.yml': JSON.stringify({ services: { web: { ...SERVICE, pre_start } } }),
})

async function observedCluster(t: Test) {
  const cluster = await aCluster(t, { nodes: [{}] })
  const steps = new Map<string, ContainerSpec>()
  for (const node of cluster.nodes)
    node.onReport = task => {
      if (isStepTask(task)) steps.set(task.id, task.spec!.container!)
    }
  const keys = Object.keys(INHERITED) as (keyof ContainerSpec)[]
  const settings = () =>
    [...steps.values()].map(each => Object.fromEntries(keys.map(key => [key, each[key]])))
  return { cluster, settings }
}

t.test('a step inherits what it does not set, even with its own image', async t => {
  const { cluster, settings } = await observedCluster(t)
  const { exit, output } = await cluster.deploy(file({ command: 'migrate' }, { image: 'tools:1' }))
  t.equal(exit, 0, output)
  t.strictSame(settings(), [{ ...INHERITED, args: ['migrate'] }, INHERITED])
})

t.test('a step overrides inherited settings', async t => {
  const { cluster, settings } = await observedCluster(t)
  const own = { entrypoint: [], command: [], user: 'root', privileged: false, read_only: false }
  const { exit, output } = await cluster.deploy(file({ ...own, cap_add: ['CHOWN'] }))
  t.equal(exit, 0, output)
  t.match(settings(), [{ capAdd: [/CHOWN$/] }])
  const expected = { command: [''], args: [], user: 'root', privileged: false, readOnly: false }
  t.strictSame({ ...settings()[0], capAdd: [] }, { ...INHERITED, ...expected })
})

t.test('a key that a step cannot override is rejected by name', async t => {
  const { cluster } = await observedCluster(t)
  const { exit, output } = await cluster.deploy(file({ volumes: ['/a'], env_file: 'a.env' }))
  t.equal(exit, 1)
  t.match(output, /volumes: not supported in a step, which inherits/)
  t.match(output, /env_file: not supported in a step, which inherits/)
})

t.test('an override is rejected while a manager would drop it', async t => {
  const { cluster } = await observedCluster(t)
  await cluster.store.update(tx => {
    const node = tx.resolve('node', 'n1')
    const description = make(v1.NodeDescription, { ...node.description, skeinVersion: '0.6.0' })
    tx.update('node', { ...node, description })
  })
  const result = await cluster.deploy(file({ command: 'migrate', privileged: false }))
  t.match(result, { exit: 1, output: /pre_start step is not available .* n1/ })
})

t.test("authorization sees a step's overrides", async t => {
  const steps = [{ overrides: { entrypoint: ['run', '--key=private'], capAdd: ['CAP_SYS_ADMIN'] } }]
  const spec = make(v1.ServiceSpec, { task: { container: { preStart: { steps } } } })
  t.match(SERVICE_SPEC.hostAccess?.(spec), [/SYS_ADMIN/])
  t.notMatch(JSON.stringify(hidden(SERVICE_SPEC, spec)), /private/)
})
