import type { Annotations } from '../../proto/index.ts'
import { plain } from '../permissions/field.ts'
import { IMAGE_LABEL, STACK_LABEL } from '../compose/stack.ts'
import { ROUTE_LABEL } from '../routes/derive.ts'
import { OWNER_LABEL } from '../task/task.ts'
import { type DropContext, fields, type MessageRule } from './rule.ts'

type Labels = Readonly<Record<string, string>>

/**
 * Proxies, schedulers, backup tools and metrics collectors find containers and volumes by their
 * labels, and would treat the copy's as production's. A copy therefore has only Skein's own labels.
 */
export const SEALED_LABELS: MessageRule<Labels, DropContext> = {
  seal(labels, context) {
    const kept = Object.entries(labels).filter(([key]) => isOwnLabel(key))
    if (kept.length < Object.keys(labels).length) context.drop('labels')
    return {
      ...Object.fromEntries(kept),
      ...(labels[STACK_LABEL] && { [STACK_LABEL]: context.copy }),
    }
  },
}

/** The caller renames the object, because it also has to update the references to it. */
export const SEALED_ANNOTATIONS = fields<Annotations, DropContext>({
  ...plain('name'),
  labels: SEALED_LABELS,
})

function isOwnLabel(key: string): boolean {
  if (key === OWNER_LABEL || `${key}.`.startsWith(`${ROUTE_LABEL}.`)) return false
  return key === STACK_LABEL || key === IMAGE_LABEL || /^(?:io\.)?skein\./.test(key)
}
