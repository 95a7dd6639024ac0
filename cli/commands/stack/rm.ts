import { Command } from 'commander'
import { type StackSummary, type Wait, WaitReason } from '../../../proto/index.ts'
import { byId } from '../../../runtime/collections.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { STACK_LABEL } from '../../../services/project/compose-project.ts'
import { occupyingTasks } from '../../../services/node/drain.ts'
import { referenceTo } from '../../../services/node/node.ts'
import { isUnreachable } from '../../../services/status/replicas.ts'
import { namesText, pluralize } from '../../../services/format/counted.ts'
import { naturalCompare } from '../../../services/format/natural.ts'
import { displayName } from '../../../services/kinds/object-names.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { printWarnings } from '../../stack/warnings.ts'
import { Exit, Failure, unlessMissing } from '../../failure.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { poll, type Polling, waitLimitMs } from '../../wait/poll.ts'
import { forEach } from '../each.ts'
import { countdown, timeoutOf, type WaitFlags, waitUntilAllGone } from '../wait.ts'
import { stackName } from './ls.ts'
import { waitOf } from '../../../services/wait/wait.ts'
import { WaitReporter } from '../../wait/reporter.ts'

/**
 * How long to wait for networks, secrets and configs to be removed after the last task has stopped.
 */
const FREE_MS = 20_000
const POLL_MS = 200

/**
 * `stack rm` removes stacks and waits until their tasks have stopped and their objects are deleted.
 * Volumes are not removed, except for those of a sealed copy.
 */
export function command(context: CommandContext): Command {
  return addWaitOptions(new Command('rm'))
    .description(
      'Remove one or more stacks (their volumes and checkpoints are kept, unless the stack is a sealed copy)',
    )
    .argument('<stack...>')
    .option('--wait', 'wait until the stack is fully removed (default)')
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const left = countdown(context, flags)
      await forEach(context, names, name => removeStack(context, api, name, left()))
    })
}

async function removeStack(
  context: CommandContext,
  api: Api,
  name: string,
  flags: WaitFlags,
): Promise<undefined> {
  const removed = await unlessMissing(api.control.removeStack({ name }))
  if (removed === undefined) {
    context.stderr.write(`Nothing found in stack: ${name}\n`)
    return undefined
  }
  const { services, secrets, configs, networks } = removed
  const parts: readonly (readonly [string, readonly string[]])[] = [
    ['service', services.map(displayName).toSorted(naturalCompare)],
    ['secret', secrets],
    ['config', configs],
    ['network', networks],
  ]
  const report = (kind: string, names: readonly string[]): void => {
    for (const part of names) context.stdout.write(`Removing ${kind} ${part}\n`)
  }
  for (const [kind, names] of parts) report(kind, names)
  for (const secret of removed.keptSecrets)
    context.stderr.write(`Keeping secret ${secret} because backups depend on it\n`)
  printWarnings(context, removed.warnings)
  const left = countdown(context, flags)
  if (flags.detach !== true) await waitUntilAllGone(context, api, services, flags)
  // A node deletes the volumes only after its tasks have stopped.
  report('volume', removed.volumes)
  if (flags.detach === true) return undefined
  await untilForgotten(context, api, name, left(), removed.volumes.length > 0)
  return undefined
}

/**
 * Waits until the stack object itself is deleted, which happens after its networks, secrets and
 * configs are gone.
 * @param deletesData whether the nodes have to delete volumes too, which may take long
 */
async function untilForgotten(
  context: CommandContext,
  api: Api,
  name: string,
  flags: WaitFlags,
  deletesData: boolean,
): Promise<void> {
  let left: StackSummary | undefined
  let lost: readonly string[] | undefined
  const waits = new WaitReporter(context, flags.quiet)
  const wait = (): Wait =>
    waitOf(WaitReason.WAIT_STACK_REMOVAL, {
      subject: name,
      detail: left ? remains(left) + usedOn(lost) : '',
    })
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: deletesData ? waitLimitMs(context, timeoutOf(flags)) : (timeoutOf(flags) ?? FREE_MS),
    timedOut: () =>
      new Failure(
        `timed out removing stack ${name}: ${left ? remains(left) : 'its objects may'} still exist`,
        {
          exit: Exit.TIMEOUT,
          why:
            lost?.map(node => `node ${node} is down, and may still run tasks of the stack`) ?? [],
          next: lost?.length ? lost.map(lostNodeRemedy) : [wait().override],
        },
      ),
    continues: `stack ${name} is still being removed`,
    why: () => waits.lines(),
    next: ['skein stack ls'],
  }
  await poll(context, polling, async () => {
    left = (await api.control.listStacks({})).stacks.find(each => stackName(each) === name)
    // If the stack exists but is no longer marked for removal, it has been redeployed.
    if (left?.stack?.removing !== true) return true
    // All other tasks have stopped by now, and listing the cluster's tasks is expensive.
    lost ??= await lostNodesOf(api, name)
    waits.observe(wait())
    return undefined
  })
}

/** Returns the unreachable nodes that have not reported the end of the stack's tasks. */
async function lostNodesOf(api: Api, stack: string): Promise<readonly string[]> {
  const { nodes } = await api.control.listNodes({})
  const lost = byId(nodes.filter(isUnreachable))
  if (lost.size === 0) return []
  const ids = occupyingTasks((await api.control.listTasks({})).tasks)
    .filter(task => lost.has(task.nodeId) && task.serviceLabels[STACK_LABEL] === stack)
    .map(({ nodeId }) => nodeId)
  return [...new Set(ids)].map(id => referenceTo(id, nodes))
}

function usedOn(lost: readonly string[] = []): string {
  return lost.length === 0 ? '' : `, which tasks on unreachable nodes may use (${namesText(lost)})`
}

function lostNodeRemedy(node: string): string {
  return `start ${node}, and the removal finishes automatically; if it is gone for good, demote it if it is a manager, and run: skein node rm ${shellQuote(node)}`
}

function remains({ stack, networks, secrets, configs }: StackSummary): string {
  const problem = stack?.clone?.problem
  if (stack?.clone && (problem || networks + secrets + configs === 0))
    return `its volumes${problem ? ` (${problem})` : ''}`
  return `${pluralize(networks, 'network')}, ${pluralize(secrets, 'secret')} and ${pluralize(configs, 'config')}`
}
