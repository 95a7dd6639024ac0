// Runs the operator's DNS hook. The service that the settings name is a template: each run is an
// iteration of one job that is derived from it, with the record in its environment.
import pLimit from 'p-limit'
import { make } from '../../../proto/codec.ts'
import { RolloutCode, type Service, TaskState, v1 } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { newId } from '../../../runtime/random.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { dnsHookRunName } from '../../../services/routes/dns-hook.ts'
import type { LoopDeps } from '../../controller/loop.ts'
import type { ReadTx, Tx } from '../../state/store/types.ts'
import { saveService } from '../../revisions/history.ts'
import { hookJob, hookResult, hasUnfinishedTask } from '../../workloads/rollout/hook.ts'
import type { ServiceTasks } from '../../workloads/rollout/input.ts'
import type { AcmeStepContext } from './context.ts'
import { domainOf } from './decide.ts'
import { AcmeFailure } from './failure.ts'
import { stopTask } from '../../gate/stop.ts'

const AUTHOR = 'loop:acme'
const POLL_MS = 250
const RUN_LIMIT_MS = 5 * 60_000
/** Allows for an earlier run, whose result this leader does not need, to finish first. */
const WAIT_LIMIT_MS = 2 * RUN_LIMIT_MS + 60_000
const OUTPUT_MAX_CHARACTERS = 1_000
/** Hooks are often shell scripts, so nothing else may reach their environment. */
const DOMAIN = /^[a-z\d][a-z\d.-]*$/

export type DnsHookAction = 'present' | 'cleanup'

export interface DnsHookContext extends Pick<AcmeStepContext, 'certificate' | 'signal' | 'write'> {
  readonly deps: LoopDeps
}

interface HookRun {
  readonly action: DnsHookAction
  readonly name: string
  readonly value: string
  readonly runId: string
}

export function recordNameOf(domain: string): string {
  return `_acme-challenge.${domain}`
}

/** Returns the hook's template. @throws AcmeFailure if there is none */
export function requireHook(tx: ReadTx, name: string): Service {
  const hook = tx.cluster().spec?.proxy?.acme?.dnsHook ?? ''
  const [template] = hook === '' ? [] : tx.byName('service', hook)
  if (template) return template
  throw new AcmeFailure(
    'transient',
    hook === ''
      ? `${name} can only be validated with a DNS record; create a job that sets the record, and run: skein certificate enable --dns-hook JOB`
      : `the DNS hook ${hook} does not exist; create a job with that name`,
  )
}

/** Runs the hook for one record at a time, because all runs share one job. */
export class DnsHookRunner {
  readonly #inTurn = pLimit(1)

  /**
   * Runs the hook for the certificate's record, or waits for the run that a former leader started.
   * @throws AcmeFailure with the end of the hook's output
   */
  run(context: DnsHookContext, action: DnsHookAction): Promise<void> {
    const { deps, certificate, signal } = context
    const { value = '', runId = '' } = certificate.acme?.dnsRecord ?? {}
    const run = { action, name: certificate.id, value, runId }
    return this.#inTurn(async () => {
      const untilMs = deps.clock.monotonic() + WAIT_LIMIT_MS
      while (!(await advance(context, run))) {
        if (deps.clock.monotonic() >= untilMs)
          throw new AcmeFailure('transient', 'the previous run of the DNS hook has not stopped')
        await sleep(deps.clock, POLL_MS, signal)
      }
    })
  }
}

/** Starts the run when the job is free, and returns whether the run has succeeded. */
async function advance({ deps, signal, write }: DnsHookContext, run: HookRun): Promise<boolean> {
  signal.throwIfAborted()
  const nowMs = deps.clock.now()
  const { template, job } = deps.store.view(tx => hookServices(tx, run.name))
  const isOwn = job?.service.spec?.task?.container?.env.includes(markerOf(run)) === true
  if (!job || (!isOwn && !hasUnfinishedTask(job))) {
    const next = jobFor(template, job?.service, run, { nowMs, newId: () => newId(deps.random) })
    await write(tx => saveService(tx, next, AUTHOR))
    return false
  }
  const result = hookResult(job, make(v1.RolloutHook, { timeoutMs: RUN_LIMIT_MS }), nowMs)
  if (result.stop?.length)
    await write(tx => result.stop?.forEach(({ id }) => stopHook(tx, id, nowMs)))
  if (!isOwn || result.kind !== 'fail') return isOwn && result.kind === 'pass'
  const { code, exitCode, detail } = result.reason
  const ending = exitCode === 0 ? 'failed' : `exited with code ${exitCode}`
  const outcome =
    code === RolloutCode.HOOK_TIMED_OUT
      ? `took longer than ${RUN_LIMIT_MS / 60_000} minutes`
      : ending
  const output = (result.logLines?.join(' | ') || detail).slice(-OUTPUT_MAX_CHARACTERS)
  throw new AcmeFailure(
    'transient',
    `the DNS hook ${outcome}${output && `: ${output}`}; for its output, run: skein service logs ${nameOf(job.service)}`,
  )
}

function hookServices(
  tx: ReadTx,
  name: string,
): { readonly template: Service; readonly job: ServiceTasks | undefined } {
  const template = requireHook(tx, name)
  const runName = dnsHookRunName(nameOf(template))
  const [service] = tx.byName('service', runName)
  if (service && service.rollout?.hookOf !== template.id)
    throw new AcmeFailure(
      'transient',
      `cannot run the DNS hook, because another service is named ${runName}; remove that service`,
    )
  return { template, job: service && { service, tasks: tx.tasksOfService(service.id) } }
}

function jobFor(
  template: Service,
  earlier: Service | undefined,
  run: HookRun,
  context: { readonly nowMs: number; readonly newId: () => string },
): Service {
  const hook = make(v1.RolloutHook, { command: template.spec?.task?.container?.args ?? [] })
  const job = hookJob(template, dnsHookRunName(nameOf(template)), hook, earlier, context)
  const { spec } = job
  const container = spec?.task?.container
  if (!spec?.task || !container) throw new AcmeFailure('transient', 'the DNS hook has no container')
  const added = environmentOf(run)
  const keyOf = (entry: string): string | undefined => entry.split('=')[0]
  const kept = container.env.filter(entry => !added.some(each => keyOf(each) === keyOf(entry)))
  const task = { ...spec.task, container: { ...container, env: [...kept, ...added] } }
  return { ...job, spec: { ...spec, task } }
}

function environmentOf(run: HookRun): readonly string[] {
  const domain = domainOf(run.name)
  if (!DOMAIN.test(domain))
    throw new AcmeFailure('rejected', `"${run.name}" is not a valid name for a DNS record`)
  return [
    `ACME_ACTION=${run.action}`,
    `ACME_DOMAIN=${domain}`,
    `ACME_RECORD=${recordNameOf(domain)}.`,
    `ACME_VALUE=${run.value}`,
    `CERTBOT_DOMAIN=${domain}`,
    `CERTBOT_VALIDATION=${run.value}`,
    markerOf(run),
  ]
}

/** The environment variable by which a leader recognizes a run. */
function markerOf({ runId, action }: HookRun): string {
  return `ACME_RUN=${runId}-${action}`
}

function stopHook(tx: Tx, id: string, nowMs: number): void {
  const task = tx.get('task', id)
  if (task && task.desiredState < TaskState.SHUTDOWN)
    tx.update(
      'task',
      stopTask(
        task,
        { cause: 'request' },
        { nowMs, spec: tx.get('service', task.serviceId)?.spec },
      ),
    )
}
