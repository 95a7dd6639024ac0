import { Command, Option } from 'commander'
import { NodeAvailability, type PlanDrainResponse } from '../../../proto/index.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { becomesVolumeNote } from '../../../services/data/bound-volume.ts'
import { nodeName } from '../../../services/kinds/object-names.ts'
import type { CommandContext } from '../../context.ts'
import { waitForVolumes } from '../../drain/move-data.ts'
import { waitUntilDrained } from '../../drain/wait.ts'
import { Failure } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { NodeNameLookup } from '../../model/lookup.ts'
import { renderObject } from '../../output/object.ts'
import { type ReportFlags, requirePlanForFormat } from '../../output/report.ts'
import { withDisplay } from '../../output/progress.ts'
import { linesText } from '../../output/table.ts'
import { addWaitOptions } from '../../spec/options.ts'
import { trackMoves, waitAfterMove } from '../../volume/after-move.ts'
import { getNode } from '../get.ts'
import { countdown, timeoutOf, type WaitFlags } from '../wait.ts'
import { addPlanOptions } from '../../flags/preview.ts'

interface DrainFlags extends ReportFlags, WaitFlags {
  readonly dryRun?: boolean
  readonly moveData?: boolean
  readonly discardData?: readonly string[]
  readonly cancel?: boolean
}

/**
 * `node drain h2` moves the node's tasks to other nodes, stops new tasks from being scheduled on
 * it, and waits until it is empty. `--dry-run` only shows what would happen to each task.
 */
export function command(context: CommandContext): Command {
  const drain = addWaitOptions(new Command('drain'))
  return addPlanOptions(drain, 'show what would happen to each task, without draining the node')
    .description('Move all tasks off a node and stop scheduling new tasks on it')
    .argument('<node>', 'name or ID')
    .option(
      '--move-data',
      "first move the node's volumes, and the tasks that use them, to other nodes",
    )
    .addOption(
      new Option(
        '--discard-data <service>',
        'start this service, or SERVICE.SLOT, elsewhere without its anonymous volumes and preferred-locality data (repeatable)',
      )
        .argParser(collect)
        .conflicts(['moveData', 'cancel']),
    )
    .addOption(
      new Option('--cancel', 'cancel a drain that is still moving volumes').conflicts([
        'dryRun',
        'moveData',
      ]),
    )
    .option('--wait', 'wait until the node has no tasks left (default)')
    .action(async (reference: string, flags: DrainFlags) => {
      requirePlanForFormat(flags)
      const api = await context.connect()
      const node = await getNode(api, reference)
      const [name, moveData] = [nodeName(node), flags.moveData === true]
      if (flags.cancel === true) {
        const isDrained = node.spec?.availability === NodeAvailability.DRAIN
        if (!node.drain)
          throw new Failure(`${name} has no drain that is moving volumes`, {
            next: isDrained ? [`skein node update --availability active ${reference}`] : [],
          })
        await api.control.drainNode({ id: node.id, cancel: true })
        return context.stdout.write(`${reference}\n`)
      }
      const slots = flags.discardData
      const request = { id: node.id, moveData, ...(slots && { discardData: { slots } }) }
      if (flags.dryRun === true) {
        const plan = await api.control.planDrain(request)
        const names = new NodeNameLookup((await api.control.listNodes({})).nodes)
        return context.stdout.write(
          flags.format === undefined
            ? linesText(planLines(plan, names, { name, reference, moveData }))
            : renderObject({ Node: name, ...planReport(plan, names) }, flags.format),
        )
      }
      await withDisplay(context, flags, async display => {
        const left = countdown(context, flags)
        const movedFrom = flags.detach === true ? undefined : await trackMoves(api)
        const { plan } = await api.control.drainNode(request)
        for (const warning of plan?.warnings ?? []) display.print(`Warning: ${warning}`)
        for (const { name: volume, directory, staysBecause } of plan?.volumes ?? []) {
          if (directory) display.print(`volume ${volume}  ${becomesVolumeNote(directory)}`)
          if (staysBecause) display.print(`volume ${volume}  stays on ${name}: ${staysBecause}`)
        }
        if (plan && moveData) await waitForVolumes(context, api, display, node, plan, left)
        for (const step of plan?.steps.filter(
          ({ followsVolume }) => !(moveData && followsVolume),
        ) ?? [])
          display.print(`${step.name}  ${step.text}`)
        context.stdout.write(`${reference}\n`)
        if (!movedFrom) return
        const drained = { id: node.id, name, reference }
        await waitUntilDrained(context, api, display, drained, timeoutOf(left()))
        // Anonymous volumes follow their tasks even without --move-data.
        const ids = await movedFrom([node.id])
        if (ids.length > 0) await waitAfterMove(context, api, display, { name, ids }, left)
      })
    })
}

function planLines(
  { steps, volumes, warnings }: PlanDrainResponse,
  names: NodeNameLookup,
  request: { readonly name: string; readonly reference: string; readonly moveData: boolean },
): readonly string[] {
  const { name, reference, moveData } = request
  const lines = steps.map(step => `${step.name}  ${step.text}`)
  if (lines.length === 0) lines.push(`${name} has no tasks`)
  for (const { name: volume, toNodeId, obstacle, directory, staysBecause } of volumes) {
    const why = staysBecause ? `: ${staysBecause}` : ''
    const stays = obstacle ? `cannot be moved: ${obstacle}` : `stays on ${name}${why}`
    lines.push(`volume ${volume}  ${toNodeId === '' ? stays : `moves to ${names.of(toNodeId)}`}`)
    if (directory) lines.push(`volume ${volume}  ${becomesVolumeNote(directory)}`)
  }
  if (moveData && volumes.some(({ obstacle }) => obstacle !== ''))
    lines.push(`${name} would not be drained, because not all of its volumes can be moved`)
  if (!moveData && volumes.some(({ toNodeId, obstacle }) => toNodeId === '' && obstacle === ''))
    lines.push(`To move the data too, run: skein node drain --move-data ${shellQuote(reference)}`)
  return [...lines, ...warnings.map(warning => `Warning: ${warning}`)]
}

function planReport(
  { steps, volumes, warnings }: PlanDrainResponse,
  names: NodeNameLookup,
): object {
  const to = (nodeId: string): string => (nodeId === '' ? '' : names.of(nodeId))
  return {
    Steps: steps.map(({ name, taskId, action, text, toNodeId, blocked }) => ({
      Task: name,
      TaskID: taskId,
      Action: action,
      Description: text,
      To: to(toNodeId),
      Blocked: blocked,
    })),
    Volumes: volumes.map(({ name, toNodeId, obstacle, directory, staysBecause }) => ({
      Volume: name,
      To: to(toNodeId),
      Obstacle: obstacle,
      ...(directory && { Directory: directory }),
      ...(staysBecause && { StaysBecause: staysBecause }),
    })),
    ...(warnings.length > 0 && { Warnings: warnings }),
  }
}
