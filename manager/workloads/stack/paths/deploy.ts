// Assigns a stack's host paths to nodes as part of the deploy transaction, so that the plan can
// show where each path is stored.
import { make } from '../../../../proto/codec.ts'
import {
  type PathCopy,
  type PathLocation,
  type ServiceSpec,
  StackChange,
  type StackStep,
  v1,
} from '../../../../proto/index.ts'
import { pathsOfService, serviceVolumes } from '../../../../services/data/selections.ts'
import { isSystemPath } from '../../../../services/data/host-path.ts'
import { specName } from '../../../../services/kinds/object-names.ts'
import { projectVolume, projectKey } from '../../../../services/project/project-path.ts'
import { isGlobal, isJob, maxReplicas } from '../../../../services/service/service.ts'
import { chooseNodes } from '../../../scheduler/data-groups/choose-nodes.ts'
import type { Tx } from '../../../state/store/types.ts'
import { rebindDirectory } from './adopt.ts'
import { recordUnwritten } from './unwritten.ts'
import { withHostDirectories } from '../../../data/volumes/directories/mounts.ts'
import { homeVolume } from '../../../data/volumes/record.ts'
import { describePath, firstTask, pathContextOf } from '../../../data/paths/advice.ts'
import { isPortable, ownCopy } from '../../../data/paths/home.ts'
import { hostnames, pathHome } from '../../../data/paths/placement.ts'
import { changeCopies, withUser } from '../../../data/paths/record.ts'
import { serviceOfUser } from '../../../data/paths/users.ts'
import { requireCurrentMounts } from '../../../data/volumes/directories/release.ts'
import { addTo } from '../../../../runtime/collections.ts'

export interface DeployedPaths {
  readonly stack: string
  readonly specs: readonly ServiceSpec[]
  /** `newId` is used if a volume is created for the path. */
  readonly locations: readonly { readonly location: PathLocation; readonly newId: string }[]
  readonly nowMs: number
  /** Runs once the project paths have their nodes, and before any other path is given one. */
  readonly checkNewPaths?: () => void
}

/**
 * Records where the stack's paths are stored.
 * @returns a plan step for each path that holds data
 */
export function deployPaths(tx: Tx, deployed: DeployedPaths): readonly StackStep[] {
  const { stack, locations, nowMs } = deployed
  const specs = deployed.specs.map(spec => withHostDirectories(tx, spec))
  const users = new Map<string, ServiceSpec[]>()
  for (const spec of specs) for (const path of new Set(dataPaths(spec))) addTo(users, path, spec)
  const before = new Map([...users.keys()].map(path => [path, tx.get('path', path)]))
  const volumes = new Set(specs.flatMap(serviceVolumes))
  const steps: StackStep[] = []
  const names = new Map<string, string>()
  for (const { location, newId } of locations) {
    if (volumes.has(location.volume))
      steps.push(volumeStep(tx, stack, location, { id: newId, nowMs }))
    if (!users.has(location.path)) continue
    names.set(location.path, location.name)
    if (!tx.get('node', location.nodeId)) continue
    pin(tx, stack, users.get(location.path) ?? [], location)
    rebindDirectory(tx, stack, location, nowMs)
  }
  const placed = locations.map(({ location }) => location).filter(({ path }) => users.has(path))
  recordUnwritten(tx, stack, placed)
  deployed.checkNewPaths?.()
  chooseHomes(tx, deployed.specs, nowMs)
  for (const spec of deployed.specs) requireCurrentMounts(tx, spec)
  const context = pathContextOf(tx)
  for (const [path, mounting] of users) {
    const name = names.get(path) ?? path
    const change = tx.get('path', path) === before.get(path) ? StackChange.KEEP : StackChange.ADD
    const location = `${name === path ? '' : `${path} `}${describePath(path, mounting, context)}`
    steps.push(make(v1.StackStep, { kind: 'path', change, name, location }))
  }
  return steps
}

function volumeStep(
  tx: Tx,
  stack: string,
  location: PathLocation,
  fresh: { readonly id: string; readonly nowMs: number },
): StackStep {
  const { name, volume } = location
  const isNew = tx.byName('volume', volume).length === 0
  const nodeId = tx.get('node', location.nodeId)
    ? homeVolume(tx, projectVolume(stack, location), location.nodeId, fresh)
    : location.nodeId
  const host = hostnames([nodeId], { node: id => tx.get('node', id) })
  return make(v1.StackStep, {
    kind: 'path',
    change: isNew && nodeId !== '' ? StackChange.ADD : StackChange.KEEP,
    name,
    location: `volume ${volume} on ${host || 'the node of each task'}`,
  })
}

/** Pins the services that mount a project path to the node that stores the path. */
function pin(tx: Tx, stack: string, users: readonly ServiceSpec[], location: PathLocation): void {
  const { name, path, nodeId } = location
  const services = users.filter(spec => !isGlobal(spec)).map(specName)
  const key = projectKey(stack, name)
  const released = (copy: PathCopy): PathCopy => ({
    ...copy,
    users: copy.users.filter(user => !services.includes(serviceOfUser(user))),
    projectPaths: copy.projectPaths.filter(other => other !== key),
  })
  for (const { id, copies } of tx.list('path')) {
    const isElsewhere = (copy: PathCopy): boolean =>
      copy.projectPaths.includes(key) && (id !== path || copy.nodeId !== nodeId)
    if (copies.some(isElsewhere))
      changeCopies(tx, id, () => copies.map(copy => (isElsewhere(copy) ? released(copy) : copy)))
  }
  changeCopies(tx, path, copies => {
    const claimed = services.reduce((all, service) => withUser(all, service, nodeId), copies)
    const here = claimed.find(copy => copy.nodeId === nodeId)
    if (here?.projectPaths.includes(key)) return claimed
    const copy = here ?? make(v1.PathCopy, { nodeId })
    return [
      ...claimed.filter(other => other !== here),
      { ...copy, projectPaths: [...copy.projectPaths, key] },
    ]
  })
}

/**
 * Chooses a node for each path that must be created, or that exists on several nodes but is used by
 * a single task.
 */
function chooseHomes(tx: Tx, specs: readonly ServiceSpec[], nowMs: number): void {
  const context = pathContextOf(tx)
  const open = specs.flatMap(spec => {
    const replicas = maxReplicas(spec) ?? 1
    if (isGlobal(spec) || replicas === 0) return []
    const user = isJob(spec) ? specName(spec) : `${specName(spec)}.1`
    return pathsOfService(spec).flatMap(bound => {
      const copies = context.paths.copies(bound.path)
      if (isSystemPath(bound.path) || bound.isOptional || copies.some(isPortable)) return []
      // Skip a path that has not been checked on every node, because an unresponsive node may have
      // the data.
      if (context.paths.surveyedAtMs(bound.path) === 0 || ownCopy(copies, user)) return []
      if (context.paths.uncheckedNodeIds(bound.path).length > 0) return []
      const home = pathHome(firstTask(spec), bound, context)
      const isChoice =
        home.is === 'there' && home.nodeIds.length > 1 && bound.writes && replicas === 1
      return home.is === 'open' || isChoice ? { spec, user, path: bound.path } : []
    })
  })
  if (open.length === 0) return
  const chosen = chooseNodes(tx, specs, { nowMs })
  for (const { spec, user, path } of open) {
    const nodeId = chosen.get(specName(spec))
    if (nodeId !== undefined) changeCopies(tx, path, copies => withUser(copies, user, nodeId))
  }
}

function dataPaths(spec: ServiceSpec): readonly string[] {
  return pathsOfService(spec).flatMap(({ path }) => (isSystemPath(path) ? [] : path))
}
