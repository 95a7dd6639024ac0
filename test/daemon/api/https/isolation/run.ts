// Runs batches of generated requests, each batch on a new cluster, and checks for isolation
// violations after every request.
import * as fc from 'fast-check'
import type { Test } from 'tap'
import { type Random, seededRandom } from '../../../../../runtime/random.ts'
import { TestCluster, textOf } from './cluster.ts'
import { type Case, casesOf, Generator, shuffled } from './generate.ts'
import { type Operation, operations } from './operations.ts'
import { leaks, Oracle } from './oracle.ts'
import { fieldName } from './shapes.ts'

/** The seed comes from PROPERTY_SEED, as in all property tests. */
export const SEED: number = fc.readConfigureGlobal().seed ?? Date.now() % 1e9
const SESSION_REQUESTS = 100
/** Virtual time allowed for the control loops to act on an accepted change. */
const LOOPS_MS = 150

const DAILY_WORK = [
  ...[
    'createService',
    'updateService',
    'deployStack',
    'createContainer',
    'createVolume',
    'watch',
  ].map(name => `Control.${name}`),
  'Logs.subscribe',
  'POST /containers/create',
  'POST /containers/{id+}/exec',
  'POST /services/create',
  'POST /services/{id}/update',
  'POST /images/create',
]

export interface Report {
  /**
   * The isolation violations found. Each entry includes the seed and the request that caused it.
   */
  readonly violations: string[]
  /** The operations and fields that were sent. Fields are written as `Message.field`. */
  readonly sent: Set<string>
  readonly accepted: Set<string>
  requests: number
  acceptedRequests: number
}

function allCases(): ReadonlyMap<Operation, readonly Case[]> {
  return new Map(operations().map(operation => [operation, casesOf(operation)]))
}

/** Returns the name that identifies a test case in the counts. */
function nameOf({ operation, change }: Case): string {
  return change ? `${operation.isDocker ? 'docker ' : ''}${fieldName(change.path)}` : operation.name
}

/** Selects one case for each operation and each field. */
export function oneOfEach(cases: readonly Case[]): readonly Case[] {
  return [...new Map(cases.map(each => [nameOf(each), each])).values()]
}

/** @param select a function that receives all cases in random order and returns the ones to run */
export async function run(
  seed: number,
  select = (cases: readonly Case[]) => cases,
): Promise<Report> {
  const random = seededRandom(seed)
  const byOperation = allCases()
  const cases = shuffled(random, select(shuffled(random, [...byOperation.values()].flat())))
  const report: Report = {
    violations: [],
    sent: new Set(),
    accepted: new Set(),
    requests: 0,
    acceptedRequests: 0,
  }
  for (let at = 0; at < cases.length; at += SESSION_REQUESTS) {
    // Requests that remove objects are sent late, so that the objects still exist for the other
    // requests. The role can also revoke its own token, after which every request would be
    // rejected.
    const position = ({ operation }: Case): number =>
      random.next() +
      (/removeCredential/.test(operation.name) ? 2 : 0) +
      (/remove|DELETE|rename|updateContainer/.test(operation.name) ? 0.9 : 0)
    const session = cases
      .slice(at, at + SESSION_REQUESTS)
      .map(each => ({ each, position: position(each) }))
      .toSorted((a, b) => a.position - b.position)
      .map(({ each }) => each)
    await runSession(session, { seed, random, byOperation, report })
  }
  return report
}

/**
 * Asserts that the isolation property holds, and that it is not trivially true because the requests
 * were rejected.
 */
export function check(t: Test, report: Report): void {
  const { violations, sent, accepted, requests, acceptedRequests } = report
  t.same(violations.slice(0, 10), [], 'no host, other stack or hidden value was reached')
  t.ok(acceptedRequests > requests / 4, `${acceptedRequests} of ${requests} requests are accepted`)
  const share = `${accepted.size} of ${sent.size} operations and fields are accepted`
  t.ok(accepted.size > sent.size / 3, share)
  const rejected = DAILY_WORK.filter(name => !accepted.has(name))
  t.same(rejected, [], 'the role can perform routine operations')
}

/** Returns the operations and fields that no request in this run has covered. */
export function unsent({ sent }: Report): readonly Case[] {
  return [...allCases().values()].flat().filter(each => !sent.has(nameOf(each)))
}

interface Run {
  readonly seed: number
  readonly random: Random
  readonly byOperation: ReadonlyMap<Operation, readonly Case[]>
  readonly report: Report
}

async function runSession(cases: readonly Case[], { seed, random, byOperation, report }: Run) {
  const cluster = await TestCluster.create()
  const oracle = new Oracle(cluster)
  const generator = new Generator(cluster, random)
  const streamed: string[] = []
  const onMessage = (text: string): void => void streamed.push(text)
  const seen = new Set<string>()
  await cluster.call({ service: 'Control', name: 'watch', isStream: true }, {}, onMessage)
  const send = async (each: Case, others: readonly Case[]): Promise<boolean> => {
    const { operation } = each
    const request = await generator.request(each, others)
    const version = cluster.store.view(tx => tx.version)
    const { isAccepted, text } = await operation.send(cluster, request, onMessage)
    if (cluster.store.view(tx => tx.version) !== version) await cluster.run(LOOPS_MS)
    report.requests += 1
    if (isAccepted) report.acceptedRequests += 1
    for (const names of isAccepted ? [report.sent, report.accepted] : [report.sent])
      names.add(operation.name).add(nameOf(each))
    const received = [text, ...streamed.splice(0)].flatMap(one => [...leaks(one)])
    for (const violation of [...received, ...oracle.violations()]) {
      if (seen.has(violation)) continue
      seen.add(violation)
      const where = `seed ${seed}, request ${report.requests}`
      report.violations.push(`${violation} | ${operation.name} | ${where}: ${textOf(request)}`)
    }
    return isAccepted
  }
  for (const each of cases) {
    const isVaried = each.change !== undefined && random.next() < 0.4
    // If the additional changes are rejected, send the planned change alone so that its effect is
    // still tested.
    if (!isVaried || !(await send(each, byOperation.get(each.operation) ?? [])))
      await send(each, [])
  }
  await cluster.stop()
}
