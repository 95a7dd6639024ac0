// The current user's permissions, used to hide actions that the manager would deny.
import {
  ALL_STACKS,
  type Permission,
  PermissionSet,
} from '../../services/permissions/permissions.ts'
import { currentUser } from './session.ts'

const permissions = (): PermissionSet => new PermissionSet(currentUser.value?.grants ?? [])

export const may = (permission: Permission, stack = ALL_STACKS): boolean =>
  permissions().allows(permission, stack)

/** Whether the user has the permission for at least one stack. */
export const mayInAnyStack = (permission: Permission): boolean =>
  permissions().allowsAnyStack(permission)
