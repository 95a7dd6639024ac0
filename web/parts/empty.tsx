import { Inbox, Layers, type LucideIcon, Plus } from 'lucide-preact'
import type { ComponentChildren } from 'preact'
import type { Permission } from '../../services/permissions/permissions.ts'
import { mayInAnyStack } from '../live/permissions.ts'
import { LinkButton } from './button.tsx'
import { Command } from './command.tsx'

/** The empty state of a list. Explains what the objects are for and how to create one. */
export function Empty({
  icon: Icon = Inbox,
  actions,
  command,
  right = 'deploy',
  children,
}: {
  readonly icon?: LucideIcon
  /** Buttons that create the first object. */
  readonly actions?: ComponentChildren
  readonly command?: string
  /** The permission required to see the buttons and the command. */
  readonly right?: Permission
  readonly children: ComponentChildren
}) {
  const isAllowed = mayInAnyStack(right)
  return (
    <div class="empty">
      <Icon />
      <p class="soft">{children}</p>
      {isAllowed && <div class="actions">{actions}</div>}
      {isAllowed && command !== undefined && <Command line={command} />}
    </div>
  )
}

/** The empty state shown until the first service is deployed. */
export function NoServices({ children }: { readonly children: ComponentChildren }) {
  const actions = (
    <>
      <LinkButton href="#/new/services" icon={Plus}>
        Create service
      </LinkButton>
      <LinkButton href="#/new/stacks" icon={Layers}>
        Deploy a stack
      </LinkButton>
    </>
  )
  return (
    <Empty actions={actions} command="skein deploy compose.yml">
      {children}
    </Empty>
  )
}
