// Checks that every gap that a client would notice was marked, that every marked one happened, and
// that the proxies hold requests where the plan says so.
import { PublishMode, type StackStep, v1 } from '../../proto/index.ts'
import { holdsRequests } from '../../services/format/plan.ts'
import { type Container, crashes } from './containers.ts'
import {
  containersOf,
  type Evidence,
  fewestReady,
  hasConverged,
  inFile,
  inStack,
  isMarked,
  isRolledBack,
  pendingSteps,
  readyAt,
  serviceSteps,
} from './evidence.ts'
import { entryPoints, type FileModel } from './model.ts'

export function checkRequests(evidence: Evidence): readonly string[] {
  const { samples } = evidence
  const steps = serviceSteps(evidence).flatMap(step => [step, ...pendingSteps(evidence, step)])
  const namesOf = (matches: (step: StackStep) => boolean): ReadonlySet<string> =>
    new Set(steps.filter(matches).map(({ name }) => name))
  const [marked, held, unnoticed] = [namesOf(isMarked), namesOf(isHeld), namesOf(isUnnoticed)]
  const isExcused = (service: string): boolean =>
    marked.has(service) || containersOf(evidence, service).some(crashedWhileReady)
  const faults: string[] = []
  const isFinished = hasConverged(evidence)
  for (const [key, owner] of entryPoints(evidence.file)) {
    const servicesAt = (index: number): readonly string[] => [
      ...new Set(
        samples
          .at(index)
          ?.served.get(key)
          ?.map(({ task }) => task.serviceName),
      ),
    ]
    const [first, last] = [servicesAt(0), servicesAt(-1)]
    const gapMs = entryPoints(finalFile(evidence)).has(key) ? firstGap(evidence, key) : undefined
    // A release that crashes fails the requests that were held for it.
    const wasHeld =
      held.has(inStack(owner)) &&
      (evidence.crashing !== undefined || samples.every(({ expected }) => expected.has(key)))
    if (gapMs !== undefined && !wasHeld && ![...first, inStack(owner)].some(isExcused))
      faults.push(`requests: ${key} failed after ${gapMs} ms without a mark`)
    if (isFinished && last.join() !== inStack(owner))
      faults.push(`requests: ${key} leads to [${last.join()}] instead of ${inStack(owner)}`)
  }
  for (const step of serviceSteps(evidence)) {
    const { name } = step
    // The loop above has checked the routes and ports.
    const isHarmless = (held.has(name) || unnoticed.has(name)) && !isNeeded(evidence.file, name)
    if (!isExcused(name) && !isHarmless && wasDown(evidence, name) && !isCovered(evidence, name))
      faults.push(`requests: ${name} had no ready container, without a mark`)
    const predictsGap = isMarked(step) || isHeld(step)
    if (isFinished && predictsGap && !wasInterrupted(evidence, step) && !hasGrown(evidence, step))
      faults.push(`requests: ${name} is marked, but nothing was interrupted`)
    if (isMarked(step) && ![name, ...namedServices(step)].some(it => hasClients(evidence, it)))
      faults.push(`requests: ${name} is marked, but has no clients`)
  }
  return faults
}

const isHeld = ({ effects }: StackStep): boolean => effects !== null && holdsRequests(effects)

const isUnnoticed = ({ effects }: StackStep): boolean =>
  effects?.gap === v1.ServiceEffects.Gap.UNNOTICED

const namedServices = ({ marks }: StackStep): readonly string[] =>
  marks.flatMap(({ text }) => text.match(/\bapp_s\d+/g) ?? [])

function isNeeded({ services }: FileModel, service: string): boolean {
  const name = inFile(service)
  return Object.values(services).some(it => it.dependsOn.includes(name) || it.joins === name)
}

/**
 * The sockets of a service that joins another one are unknown, so it may have clients. A static
 * address exists so that clients can call it.
 */
function hasClients({ file, earlier, attempted }: Evidence, service: string): boolean {
  return [file, earlier ?? file, ...attempted].some(
    each =>
      isNeeded(each, service) ||
      each.services[inFile(service)]?.isMember ||
      each.services[inFile(service)]?.joins !== undefined ||
      Object.values(each.services[inFile(service)]?.networks ?? {}).some(host => host > 0) ||
      [...entryPoints(each).values()].includes(inFile(service)),
  )
}

/** Returns after how many milliseconds a route or port that had worked failed, if it did. */
function firstGap({ samples, startMs }: Evidence, key: string): number | undefined {
  const gap = samples.find(({ served }) => !served.has(key))
  return gap && gap !== samples[0] ? gap.atMs - startMs : undefined
}

/** An atomic deploy returns to the last file that converged, without what failed deploys added. */
function finalFile(evidence: Evidence): FileModel {
  return (isRolledBack(evidence) && evidence.earlier) || evidence.file
}

/** The promise excepts the first seconds after a bad release. */
const crashedWhileReady = (container: Container): boolean =>
  crashes(container) && container.readyMs < Infinity

function wasDown(evidence: Evidence, service: string): boolean {
  const own = containersOf(evidence, service)
  const isDeclared = [evidence.file, finalFile(evidence)].every(
    it => inFile(service) in it.services,
  )
  return isDeclared && readyAt(own, evidence.startMs).length > 0 && fewestReady(evidence, own) === 0
}

/** Whether another member of the service's group was ready at all times. */
function isCovered(evidence: Evidence, service: string): boolean {
  const members = new Set<string>()
  for (const [name, { isMember }] of [evidence.file, evidence.earlier].flatMap(it =>
    Object.entries(it?.services ?? {}),
  ))
    if (isMember) members.add(inStack(name))
  const containers = [...members].flatMap(name => containersOf(evidence, name))
  return members.has(service) && fewestReady(evidence, containers) > 0
}

/** Added replicas may happen to be ready before the old task stops, which no plan can promise. */
function hasGrown(evidence: Evidence, { name }: StackStep): boolean {
  const own = containersOf(evidence, name)
  const had = readyAt(own, evidence.startMs).length
  return had > 0 && readyAt(own, evidence.endMs).length > had
}

/** The mark of a handover is on the successor, and names the service that stops. */
function wasInterrupted(evidence: Evidence, step: StackStep): boolean {
  const { name } = step
  const lostEntryPoint = [...entryPoints(evidence.file)].some(
    ([key, owner]) => inStack(owner) === name && firstGap(evidence, key) !== undefined,
  )
  return (
    lostEntryPoint ||
    [name, ...namedServices(step)].some(service => {
      const own = containersOf(evidence, service)
      const closedHostPort = own.some(
        ({ task, endedMs }) =>
          endedMs < Infinity && task.endpoint?.ports.some(({ mode }) => mode === PublishMode.HOST),
      )
      return closedHostPort || fewestReady(evidence, own) === 0
    })
  )
}
