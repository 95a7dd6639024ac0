// Deploys the mounts and volumes of a compose project on three simulated nodes, and reports pending
// tasks.
import { findPath } from '../../cli/find-path.ts'
import { make } from '../../proto/codec.ts'
import { MountType, type ServiceSpecInit, TaskState, v1 } from '../../proto/index.ts'
import { messageOf } from '../../runtime/errors.ts'
import type { Stack } from '../../services/compose/stack.ts'
import { isDesired, observedState, taskName } from '../../services/task/task.ts'
import { PathWorld } from '../manager/data/paths/path-world.ts'
import { SECOND } from '../manager/world.ts'

/**
 * @returns one line for each task that remains unscheduled when the stack is deployed from a node
 * or from a remote client
 */
export async function pendingTasks(stack: Stack): Promise<readonly string[]> {
  const services = new Map([...stack.services].map(([key, spec]) => [key, shapeOf(spec)]))
  const shape = { ...stack, services, networks: new Map(), secrets: new Map(), configs: new Map() }
  const lines: string[] = []
  for (const on of ['n2', '']) {
    const reasons = await deployed(shape, on).catch((error: unknown) => [messageOf(error)])
    lines.push(...reasons.map(reason => `${on ? 'on a node' : 'from a remote client'}: ${reason}`))
  }
  return lines
}

async function deployed(stack: Stack, on: string): Promise<readonly string[]> {
  const paths = new PathWorld()
  const { world } = paths
  for (const { source } of on ? stack.hostPaths : []) {
    const found = findPath(source)
    const isEmpty = found?.kind === 'folder' && found.names.length === 0
    if (found) paths.disk.set(`${on} ${source}`, isEmpty ? 'empty' : 'directory')
  }
  await paths.start()
  try {
    await world.store.update(tx => {
      for (const { name, external } of stack.volumes.values())
        if (external && tx.byName('volume', name).length === 0)
          tx.create('volume', make(v1.Volume, { id: name, spec: { annotations: { name } } }))
    })
    await paths.deployStack(stack, { on }, findPath)
    await world.run(3 * SECOND)
    return world.store
      .view(tx => tx.list('task'))
      .filter(task => isDesired(task) && observedState(task) < TaskState.ASSIGNED)
      .map(task => `${taskName(task)}: ${task.status?.error}`)
  } finally {
    await world.stop()
  }
}

/**
 * Keeps only the service's mode, mounts and shared namespaces. Constraints, reservations, drivers
 * and similar settings are dropped, because they depend on the nodes that the Compose file was
 * written for.
 */
function shapeOf(init: ServiceSpecInit): ServiceSpecInit {
  const spec = make(v1.ServiceSpec, init)
  const { mounts = [], networkMode = '', pidMode = '', ipcMode = '' } = spec.task?.container ?? {}
  const container = {
    image: 'web:1',
    mounts: mounts
      .filter(({ type }) => type === MountType.BIND || type === MountType.VOLUME)
      .map(mount => ({ ...mount, volumeDriver: '', bindMustExist: false })),
    networkMode,
    pidMode,
    ipcMode,
  }
  const { annotations, mode = 'replicated' } = spec
  return { annotations, [mode]: Reflect.get(spec, mode), task: { container } }
}
