// A stack with a group of three members, and the fewest of them that ran after any commit.
import type { Test } from 'tap'
import {
  MountType,
  type NodeAvailability,
  type ServiceSpecInit,
  TaskState,
  type Volume,
} from '../../../proto/index.ts'
import { isDesired, observedState } from '../../../services/task/task.ts'
import { aStack, spec } from '../workloads/stack/fixture.ts'

const volumeLabels = { 'com.docker.stack.namespace': 'shop' }
export const member = (name: string, image: string, source: string, more: ServiceSpecInit) =>
  spec(name, image, {
    ...more,
    annotations: { ...more.annotations, name },
    task: {
      container: {
        ...more.task?.container,
        mounts: [{ type: MountType.VOLUME, source, target: '/data', volumeLabels }],
      },
    },
  })
export const FORMS = {
  'three services': (image: string, more = {}) =>
    [1, 2, 3].map(n => member(`db${n}`, image, `data${n}`, more)),
  'three replicas': (image: string, more = {}) => [
    member('db', image, 'data{{.Task.Slot}}', { replicated: { replicas: 3 }, ...more }),
  ],
}
export const labelled = (labels: Record<string, string>) => ({ annotations: { labels } })

export async function aGroup(
  t: Test,
  services: ServiceSpecInit[],
  others: ServiceSpecInit[] = [],
  nodes = ['n1', 'n2', 'n3'],
) {
  const s = await aStack(t, nodes)
  const { store } = s.w
  if (others.length > 0) await s.deploy(others)
  const { steps } = await s.deploy([...others, ...services])
  const tasks = (state = TaskState.RUNNING) =>
    store
      .view(tx => tx.list('task'))
      .filter(task => task.serviceName.startsWith('db'))
      .filter(task => isDesired(task) && observedState(task) === state)
  const seen = { fewest: 3 }
  store.watch(() => void (seen.fewest = Math.min(seen.fewest, tasks().length)))
  const startAs = (state: TaskState) => {
    for (const agent of s.w.agents.values()) agent.outcome = () => state
    for (const task of tasks(TaskState.STARTING)) s.w.agent(task.nodeId).report(task, state)
  }
  const set = (id: string, availability: NodeAvailability) =>
    store.update(tx => {
      const node = tx.resolve('node', id)
      tx.update('node', { ...node, spec: node.spec && { ...node.spec, availability } })
    })
  const changeVolumes = (change: (volume: Volume) => Partial<Volume>) =>
    store.update(tx => {
      for (const volume of tx.list('volume')) tx.update('volume', { ...volume, ...change(volume) })
    })
  const volumes = () => store.view(tx => tx.list('volume'))
  const versions = () => tasks().map(task => task.spec?.container?.image)
  const waits = () => tasks().flatMap(task => task.groupWait || [])
  return { ...s, steps, tasks, seen, startAs, set, changeVolumes, volumes, versions, waits }
}
