import type { ComponentChildren } from 'preact'
import type { Permission } from '../../services/permissions/permissions.ts'
import { may, mayInAnyStack } from '../live/permissions.ts'

/** Renders its children only if the user has the permission. */
export function Allowed({
  right,
  stacks,
  children,
}: {
  readonly right: Permission
  /**
   * The stacks for which the permission is required, or `any` if the permission on any one stack is
   * sufficient. Defaults to the whole cluster.
   */
  readonly stacks?: readonly string[] | 'any'
  readonly children: ComponentChildren
}) {
  const isAllowed =
    stacks === 'any' ? mayInAnyStack(right) : (stacks ?? ['*']).every(stack => may(right, stack))
  return isAllowed ? <>{children}</> : null
}
