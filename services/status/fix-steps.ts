// The steps of a suggested fix. The manager derives the suggested command from the steps, and the
// console performs the same steps through the API.
import type { CallsOf } from '../../proto/handlers.ts'
import {
  FixKind,
  type FixStep,
  NodeAvailability,
  type NodeSpec,
  type Suggestion,
} from '../../proto/index.ts'
import { StatusError } from '../../runtime/errors.ts'
import { shellQuote } from '../../runtime/text.ts'

const BLANK = { nodeId: '', nodeName: '', volume: '', labelKey: '', labelValue: '', force: false }

export function fixStep(kind: FixKind, fields: Partial<Omit<FixStep, 'kind'>>): FixStep {
  return { ...BLANK, ...fields, kind }
}

export function suggestionOf(steps: readonly FixStep[], wouldPlace = 0): Suggestion {
  return { command: fixCommand(steps), wouldPlace, steps: [...steps] }
}

/** Returns the shell command line that performs the steps in order. */
export function fixCommand(steps: readonly FixStep[]): string {
  return steps.map(stepCommand).join(' && ')
}

function stepCommand(step: FixStep): string {
  const [node, volume] = [shellQuote(step.nodeName), shellQuote(step.volume)]
  switch (step.kind) {
    case FixKind.FIX_ACTIVATE_NODE:
      return `skein node update --availability active ${node}`
    case FixKind.FIX_LABEL_NODE:
      return `skein node update --label-add ${shellQuote(`${step.labelKey}=${step.labelValue}`)} ${node}`
    case FixKind.FIX_MOVE_VOLUME:
      return `skein volume move ${volume} --to ${node}`
    case FixKind.FIX_SETTLE_VOLUME:
      return `skein volume settle ${volume} --node ${node}`
    case FixKind.FIX_RESTORE_VOLUME:
      return `skein volume restore ${volume}${step.force ? ' --force' : ''}`
    case FixKind.FIX_UNKNOWN:
    default:
      throw unknownStep(step)
  }
}

/** Returns a node's spec after a step that activates or labels the node. */
export function fixedNodeSpec(spec: NodeSpec, { kind, labelKey, labelValue }: FixStep): NodeSpec {
  if (kind === FixKind.FIX_ACTIVATE_NODE) return { ...spec, availability: NodeAvailability.ACTIVE }
  const { name = '', labels = {} } = spec.annotations ?? {}
  return { ...spec, annotations: { name, labels: { ...labels, [labelKey]: labelValue } } }
}

/**
 * Performs a step. Moves and restores continue in the background.
 * @throws StatusError
 */
export async function performStep(control: CallsOf<'Control'>, step: FixStep): Promise<unknown> {
  const { nodeId, volume: id, force } = step
  switch (step.kind) {
    case FixKind.FIX_ACTIVATE_NODE:
    case FixKind.FIX_LABEL_NODE: {
      const { node } = await control.getNode({ id: nodeId })
      if (!node?.spec) throw new StatusError('NotFound', `node ${step.nodeName} not found`)
      const specVersion = node.meta?.specVersion ?? 0
      return control.updateNode({ id: nodeId, specVersion, spec: fixedNodeSpec(node.spec, step) })
    }
    case FixKind.FIX_MOVE_VOLUME:
      return control.moveVolume({ id, toNode: nodeId })
    case FixKind.FIX_SETTLE_VOLUME:
      return control.settleVolume({ id, nodeId })
    case FixKind.FIX_RESTORE_VOLUME:
      return control.restoreVolume({ id, force })
    case FixKind.FIX_UNKNOWN:
    default:
      throw unknownStep(step)
  }
}

function unknownStep({ kind }: FixStep): StatusError {
  return new StatusError('InvalidArgument', `unknown kind of fix: ${kind}`)
}
