// A stack on a leader with in-memory agents, in virtual time.
import type { Test } from 'tap'
import { make } from '../../../../proto/codec.ts'
import {
  type DeployStackRequestInit,
  DeployState,
  type Revision,
  type ServiceSpecInit,
  TaskState,
  v1,
} from '../../../../proto/index.ts'
import { isUnfinished, outcomeLines } from '../../../../services/release/deploy-outcome.ts'
import { nameOf } from '../../../../services/kinds/object-names.ts'
import { aSpec, caller } from '../../api/fixture.ts'
import { SECOND, settle as drain, type World } from '../../world.ts'
import { aCluster } from '../rollout/cluster.ts'

const STEP_MS = 200
export const HOOK = { rollout: { before: { command: ['migrate'] } } }
export const ATOMIC = { atomic: true }

export const spec = (name: string, image: string, more: ServiceSpecInit = {}) =>
  aSpec(name, { ...more, task: { ...more.task, container: { ...more.task?.container, image } } })

export const LISTENING = { sockets: { names: ['80/tcp'] } }

/** Makes every container report a listening socket, so that its service has clients. */
export function withClients<T extends { readonly w: World }>(stack: T): T {
  for (const agent of stack.w.agents.values()) agent.details = () => ({ container: LISTENING })
  return stack
}

export async function aStack(t: Test, nodes = ['n1']) {
  const cluster = await aCluster(t, nodes)
  const { w, control } = cluster
  /** A task fails if this set contains its image, or its service name and image. */
  const failing = new Set(['bad'])
  for (const agent of w.agents.values()) {
    const usual = agent.outcome
    agent.outcome = task => {
      const image = task.spec?.container?.image ?? ''
      const fails = failing.has(image) || failing.has(`${task.serviceName} ${image}`)
      return fails ? TaskState.FAILED : usual(task)
    }
  }
  failing.add('web-before v2')
  const start = (services: ServiceSpecInit[], more: DeployStackRequestInit = {}, by = caller) =>
    control.deployStack(make(v1.DeployStackRequest, { name: 'shop', services, ...more }), by)
  /** Advances virtual time in larger steps than World does, which takes less real time. */
  const run = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= STEP_MS) {
      w.clock.advance(STEP_MS)
      await drain()
    }
  }
  const isBusy = ({ outcome }: Revision): boolean =>
    outcome?.state === DeployState.DEPLOY_IN_PROGRESS ||
    (outcome?.state === DeployState.DEPLOY_FAILED && outcome.services.some(isUnfinished))
  const settle = async (): Promise<void> => {
    await run(SECOND)
    for (let left = 300; left > 0 && revisions().some(isBusy); left--) await run(SECOND)
  }
  const deploy = async (...args: Parameters<typeof start>) => {
    const response = await start(...args)
    await settle()
    return response
  }
  const revisions = () => w.store.view(tx => tx.list('revision').filter(({ stack }) => stack))
  const results = () =>
    revisions().map(({ outcome }) => (outcome ? outcomeLines(outcome).join('\n') : ''))
  const running = () =>
    Object.fromEntries(
      w.store
        .view(tx => tx.list('service').filter(({ rollout }) => !rollout?.hookOf))
        .map(service => [nameOf(service), cluster.images(nameOf(service)).join()]),
    )
  const both = (image: string, web: ServiceSpecInit = HOOK) => [
    spec('api', image),
    spec('web', image, web),
  ]
  const back = async (revision: number) => {
    await control.rollBackStack({ name: 'shop', revision, dryRun: false, message: '' }, caller)
    await settle()
  }
  return {
    ...cluster,
    failing,
    run,
    settle,
    start,
    deploy,
    revisions,
    results,
    running,
    both,
    back,
  }
}
