// Checks where a plan says that data is, and that nothing exclusive had two holders at once.
import { PublishMode, type StackStep } from '../../proto/index.ts'
import { isOnNode } from '../histories/disk.ts'
import { mountsOf } from '../histories/node.ts'
import { type Container, overlap } from './containers.ts'
import {
  containersOf,
  type Evidence,
  inFile,
  inSameSlot,
  readyAt,
  serviceSteps,
} from './evidence.ts'
import { declaresOverlap } from './model.ts'

export function checkData(evidence: Evidence): readonly string[] {
  return serviceSteps(evidence).flatMap(step => locationFaults(evidence, step))
}

function locationFaults(evidence: Evidence, { name, effects }: StackStep): readonly string[] {
  const { startMs, endMs, copies } = evidence
  const running = readyAt(containersOf(evidence, name), endMs)
  const started = running.filter(({ startedMs }) => startedMs > startMs)
  const mounts = started.flatMap(({ task }) => mountsOf(task)).filter(isOnNode)
  return [...new Set(mounts.map(({ source }) => source))].flatMap(volume => {
    const holders = copies.get(volume) ?? []
    if (holders.length > 0 && !running.some(({ task }) => holders.includes(task.nodeId)))
      return `data: ${name} runs on an empty ${volume}, whose data is on ${holders.join()}`
    const isWriter = evidence.file.services[inFile(name)]?.volumes[inFile(volume)] === 'rw'
    const said = effects?.data.find(each => each.name === volume)?.nodes
    // The managers keep no record of the copies that a global service has stopped using.
    const inUse = readyAt(evidence.containers, startMs)
      .filter(({ task }) => mountsOf(task).some(it => it.source === volume && !it.readOnly))
      .map(({ task }) => task.nodeId)
    // A volume gets its home when a task is placed, which may be a deploy before the first write.
    const homes = holders.length > 0 ? holders : running.map(({ task }) => task.nodeId)
    const isTrue = said?.every(id => homes.includes(id)) && inUse.every(id => said.includes(id))
    if (!effects || !isWriter || isTrue) return []
    return `data: the plan says that ${volume} of ${name} is on [${said?.join()}], but it was on [${holders.join()}]`
  })
}

export function checkExclusion(evidence: Evidence): readonly string[] {
  const { containers, startMs } = evidence
  const faults = containers.flatMap(next =>
    containers
      .filter(old => next.startedMs > startMs && old.startedMs <= next.startedMs)
      .filter(old => overlap(old, next))
      .flatMap(old =>
        conflicts(evidence, old, next).map(
          what =>
            `exclusion: ${old.task.serviceName} and ${next.task.serviceName} both had ${what}`,
        ),
      ),
  )
  return [...new Set(faults)]
}

function conflicts(evidence: Evidence, a: Container, b: Container): readonly string[] {
  const { file, earlier, attempted } = evidence
  const others = exclusiveHoldings(b)
  const found = exclusiveHoldings(a).filter(each => others.includes(each))
  for (const mount of mountsOf(a.task)) {
    const other = mountsOf(b.task).find(({ source }) => source === mount.source)
    if (!other) continue
    const isSameNode = a.task.nodeId === b.task.nodeId
    const isSameDevice = mount.volumeOptions['device'] === other.volumeOptions['device']
    if (isSameNode && !isSameDevice) found.push(`${mount.source}, with different devices`)
    const isSameData = isOnNode(mount) ? isSameNode : isSameDevice
    const isShared = [file, earlier, ...attempted].some(each =>
      [a, b].every(
        ({ task }) =>
          each?.services[inFile(task.serviceName)]?.volumes[inFile(mount.source)] === 'rw',
      ),
    )
    // Replicas that write to one network volume together have no sole writer to protect.
    const hadReplicas = !isOnNode(mount) && [a, b].some(each => hadTwin(evidence, each))
    const isHandover = a.task.serviceName !== b.task.serviceName && !isShared && !hadReplicas
    const isDeclared = [file, ...attempted].some(each =>
      declaresOverlap(each, inFile(a.task.serviceName), inFile(mount.source)),
    )
    const isSecondWriter = isHandover || (inSameSlot(a, b) && !isDeclared)
    if (isSecondWriter && isSameData && !mount.readOnly && !other.readOnly)
      found.push(`${mount.source} for writing`)
  }
  return found
}

function hadTwin(evidence: Evidence, container: Container): boolean {
  const { task, endedMs } = container
  const own = containersOf(evidence, task.serviceName)
  return (
    endedMs < Infinity && own.some(each => overlap(each, container) && !inSameSlot(each, container))
  )
}

function exclusiveHoldings({ task }: Container): string[] {
  const ports = (task.endpoint?.ports ?? []).filter(({ mode }) => mode === PublishMode.HOST)
  return [
    ...ports.map(({ published }) => `port ${published} on ${task.nodeId}`),
    ...task.networks.flatMap(({ address }) => address || []),
  ]
}
