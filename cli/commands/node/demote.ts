import { Command } from 'commander'
import { NodeRole, WaitReason } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { ignoreCodes } from '../../../runtime/errors.ts'
import { isConnected } from '../../../services/node/node.ts'
import type { Api } from '../../connection.ts'
import { Failure } from '../../failure.ts'
import { timeoutOption } from '../../spec/options.ts'
import { expiryExit, poll, type Polling } from '../../wait/poll.ts'
import { forEach } from '../each.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { changeNode } from './change.ts'
import { waitOf } from '../../../services/wait/wait.ts'
import { WaitReporter } from '../../wait/reporter.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'

/**
 * `node demote` demotes managers to workers. Demoting a node that is already a worker is not an
 * error.
 */
export function command(context: CommandContext): Command {
  return new Command('demote')
    .description('Demote one or more managers to workers')
    .argument('<node...>', 'names or IDs')
    .option('-d, --detach', 'exit immediately instead of waiting for the demotion to finish')
    .addOption(timeoutOption('30s'))
    .action(async (names: readonly string[], flags: WaitFlags) => {
      const api = await context.connect()
      const left = countdown(context, flags)
      await forEach(context, names, async name => {
        let isAlready = false
        const { id } = await changeNode(api, name, spec => {
          isAlready = spec.role === NodeRole.WORKER
          spec.role = NodeRole.WORKER
          return !isAlready
        })
        if (flags.detach !== true) await untilWorker(context, api, id, timeoutOf(left()))
        return isAlready
          ? `Node ${name} is already a worker.`
          : `Manager ${name} demoted in the swarm.`
      })
    })
}

const LIMIT_MS = 30_000
const POLL_MS = 200

/**
 * Waits until the demoted node has stopped its manager component, because `swarm leave` fails on
 * that node until then. Does not wait for a disconnected node, which becomes a worker when it
 * reconnects.
 */
async function untilWorker(
  context: CommandContext,
  api: Api,
  id: string,
  timeoutMs: number | undefined,
): Promise<void> {
  const continues = 'the node is still a manager; the demotion continues in the background'
  const next = ['skein manager status']
  const waits = new WaitReporter(context)
  const why = (): readonly string[] => waits.lines()
  const polling: Polling = {
    periodMs: POLL_MS,
    timeoutMs: timeoutMs ?? LIMIT_MS,
    timedOut: () =>
      new Failure(`timed out: ${continues}`, { exit: expiryExit(timeoutMs), why: why(), next }),
    continues,
    why,
    next,
  }
  await poll(context, polling, async () => {
    // If the local node was demoted, it no longer serves the control API.
    const response = await api.control.getNode({ id }).catch(ignoreCodes('FailedPrecondition'))
    const node = response?.node
    const isManager = node?.manager !== null || node.description?.apiAddress !== ''
    if (!node || !isConnected(node) || !isManager) return true
    const detail = node.manager ? 'leave the managers' : 'stop its manager'
    waits.observe(waitOf(WaitReason.WAIT_DEMOTION, { subject: nodeName(node), detail }))
    return undefined
  })
}
