import { Command } from 'commander'
import type { NodeRole, NodeSpec } from '../../../proto/index.ts'
import type { CommandContext } from '../../context.ts'
import { Failure, noSettings } from '../../failure.ts'
import { collect } from '../../filters.ts'
import { availabilityOf } from '../../flags/swarm.ts'
import { choice, pairs } from '../../flags/values.ts'
import type { MutableMessage } from '../../spec/draft.ts'
import { changeNode } from './change.ts'

export interface NodeFlags {
  readonly availability?: string
  readonly labelAdd?: readonly string[]
  readonly labelRm?: readonly string[]
  readonly role?: string
  readonly dataPathAddr?: string
}

/** `node update` changes a node's availability, role, labels or data path address. */
export function command(context: CommandContext): Command {
  return new Command('update')
    .description('Update a node')
    .argument('<node>', 'name or ID')
    .option('--availability <availability>', 'availability of the node: active, pause or drain')
    .option('--label-add <k=v>', 'add or update a node label (repeatable)', collect)
    .option('--label-rm <key>', 'remove a node label (repeatable)', collect)
    .option('--role <role>', 'role of the node: worker or manager')
    .option(
      '--data-path-addr <address>',
      'IPv4 address of the node to use for container network traffic ("" selects one automatically)',
    )
    .action(async (reference: string, flags: NodeFlags) => {
      if (Object.keys(flags).length === 0) throw noSettings('node')
      const api = await context.connect()
      await changeNode(api, reference, spec => {
        editNode(spec, flags)
        return true
      })
      context.stdout.write(`${reference}\n`)
    })
}

/**
 * Applies the flags to a node's spec.
 * @throws Failure if a label to remove does not exist
 */
export function editNode(spec: MutableMessage<NodeSpec>, flags: NodeFlags): void {
  spec.annotations ??= { name: '', labels: {} }
  const { labels } = spec.annotations
  for (const key of flags.labelRm ?? []) {
    if (!Object.hasOwn(labels, key)) {
      throw new Failure(`key ${key} doesn't exist in node's labels`)
    }
    delete labels[key]
  }
  Object.assign(labels, pairs('--label-add', flags.labelAdd))
  if (flags.availability !== undefined) {
    spec.availability = availabilityOf(flags.availability)
  }
  if (flags.dataPathAddr !== undefined) spec.dataPathAddress = flags.dataPathAddr
  if (flags.role !== undefined) {
    spec.role = choice('--role', flags.role, ['worker', 'manager']) as NodeRole
  }
}
