// Adds what only the client knows about project files to the plan of a deploy.
import { make } from '../../../proto/codec.ts'
import { StackChange, type StackStep, v1 } from '../../../proto/index.ts'
import type { ClassifiedStack } from '../../../services/compose/request/locate.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { humanSize } from '../../../services/format/size.ts'

const CHANGES = { new: StackChange.ADD, changed: StackChange.CHANGE, same: StackChange.KEEP }

/** Adds a step for each bundle, and explains why read-only paths are data. */
export function withProjectFiles(
  steps: readonly StackStep[],
  { bundles, dataReasons }: ClassifiedStack,
): readonly StackStep[] {
  const explained = steps.map(step => {
    const reason = step.kind === 'path' ? dataReasons.get(step.name) : undefined
    if (reason === undefined) return step
    return { ...step, details: [...step.details, `treated as data, because ${reason}`] }
  })
  const added = bundles.map(({ name, tree, state }) => {
    const location = `project files (${pluralize(tree.files.size, 'file')}, ${humanSize(tree.bytes)})`
    return make(v1.StackStep, { kind: 'path', change: CHANGES[state], name, location })
  })
  return [...explained, ...added]
}
