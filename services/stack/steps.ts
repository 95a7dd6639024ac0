import { StackChange, type StackStep } from '../../proto/index.ts'

/** Whether a deploy step changes anything in the cluster. */
export function isChange({ change }: StackStep): boolean {
  return change !== StackChange.KEEP && change !== StackChange.LEFT_OVER
}
