// Waits until all proxies have an HTTP-01 challenge, because the authority may reach any node.
import pLimit from 'p-limit'
import type { Node } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { queryNode } from '../../nodes/query-node.ts'
import { servingNodes } from '../../routes/routed-workloads.ts'
import type { AcmeStepContext } from './context.ts'
import { AcmeFailure } from './failure.ts'

const POLL_MS = 250
const WAIT_MS = 30_000
const CONCURRENT_QUERIES = 32

const NO_PROXY =
  'no node is running a proxy that can respond to the challenge; for the cause, run: skein proxy status'

/** @throws AcmeFailure if no serving node's proxy starts in time */
export async function waitForProxy({ deps, signal }: AcmeStepContext): Promise<void> {
  const untilMs = deps.clock.monotonic() + WAIT_MS
  while (!deps.store.view(servingNodes).some(isRunning)) {
    if (deps.clock.monotonic() >= untilMs) throw new AcmeFailure('transient', NO_PROXY)
    await sleep(deps.clock, POLL_MS, signal)
  }
}

/**
 * Waits until every running or starting proxy has the token. After a timeout, one proxy is enough,
 * so that an unresponsive node cannot prevent renewals.
 * @throws AcmeFailure if no proxy has it
 */
export async function waitForToken(context: AcmeStepContext, token: string): Promise<void> {
  const { deps, certificate, signal } = context
  const { store, clock, log } = deps
  const startMs = clock.monotonic()
  const elapsedMs = (): number => clock.monotonic() - startMs
  const confirmed = new Set<string>()
  const missing = (): readonly Node[] =>
    store
      .view(servingNodes)
      .filter(node => !confirmed.has(node.id))
      .filter(node => isRunning(node) || isStarting(node))
  const query = async ({ id }: Node): Promise<void> => {
    if (signal.aborted || elapsedMs() >= WAIT_MS) return
    const proxy = { counters: false, ownerIds: [] }
    const answer = await queryNode(deps, id, { kind: 'proxy', proxy }).catch(() => undefined)
    if (answer?.challengeTokens.includes(token)) confirmed.add(id)
  }
  while (elapsedMs() < WAIT_MS) {
    await pLimit(CONCURRENT_QUERIES).map(missing().filter(isRunning), query)
    if (confirmed.size > 0 && missing().length === 0) return
    await sleep(clock, POLL_MS, signal)
  }
  if (confirmed.size === 0) throw new AcmeFailure('transient', NO_PROXY)
  log.warn('validating a name although some proxies have not confirmed its challenge', {
    name: certificate.id,
    nodes: missing().length,
  })
}

function isRunning({ description }: Node): boolean {
  return description?.proxy?.running === true
}

/** An installed proxy counts despite a problem, because its agent keeps trying to start it. */
function isStarting({ description }: Node): boolean {
  return !description?.proxy?.problem || description.proxy.version !== ''
}
