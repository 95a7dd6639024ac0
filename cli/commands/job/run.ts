import { Command } from 'commander'
import { JobResult, type JobRun, type Service, WaitReason } from '../../../proto/index.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { resultText } from '../../model/run-rows.ts'
import { waitForOperation, type WatchedOperation } from '../../wait/operation.ts'
import { timeoutOption } from '../../spec/options.ts'
import { timeoutOf, type WaitFlags } from '../wait.ts'
import { serviceWaits } from '../../../services/status/waits.ts'
import { byId } from '../../../runtime/collections.ts'
import { waitOf } from '../../../services/wait/wait.ts'

/** `job run` starts a job and waits for it to finish. The command fails if the job fails. */
export function command(context: CommandContext): Command {
  return new Command('run')
    .description('Run a job now, regardless of its schedule')
    .argument('<job>', "name or ID of the job's service")
    .option('-d, --detach', 'exit immediately instead of waiting for the job to finish')
    .addOption(timeoutOption('no limit'))
    .action(async (id: string, flags: WaitFlags) => {
      const { control } = await context.connect()
      const { service } = await control.runJob({ id })
      if (service === null)
        throw new Failure('unexpected response from the manager: the service is missing')
      const name = displayName(service)
      const iteration = iterationOf(service)
      if (flags.detach === true) {
        context.stdout.write(`${name}\n`)
        return
      }
      const operation: WatchedOperation<JobRun> = {
        name,
        continues: `job ${name} is still running`,
        next: [`skein job history ${name}`],
        async poll() {
          const { service: now } = await control.getService({ id: service.id })
          const result = now?.runs?.ended.find(each => each.iteration >= iteration)
          if (result) return { result }
          const [{ tasks }, { nodes }] = await Promise.all([
            control.listTasks({ serviceId: service.id }),
            control.listNodes({}),
          ])
          const [wait] = serviceWaits(now ?? service, tasks, byId(nodes), context.clock.now())
          if (wait) return { wait }
          const isQueued = (now?.runs?.current?.iteration ?? iteration) < iteration
          return isQueued
            ? { wait: waitOf(WaitReason.WAIT_EARLIER_RUN, { subject: name }) }
            : { note: 'running' }
        },
      }
      const run = await waitForOperation(context, operation, { timeoutMs: timeoutOf(flags) })
      if (run.result !== JobResult.RUN_COMPLETE) throw failed(name, run)
      context.stdout.write(`${name}: ${resultText(run)}\n`)
    })
}

/** Returns the iteration number of the run that was just requested. Queued runs start in order. */
function iterationOf({ runs }: Service): number {
  return (runs?.current?.iteration ?? 0) + (runs?.queued.length ?? 0)
}

function failed(name: string, run: JobRun): Failure {
  return new Failure(`job ${name} ${resultText(run)}`, {
    why: run.lastLines,
    next: [`skein service logs ${name}`],
  })
}
