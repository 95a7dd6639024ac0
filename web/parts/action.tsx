// A button that opens a confirmation dialog with a description, options and the equivalent CLI
// command.
import type { LucideIcon } from 'lucide-preact'
import type { ComponentChildren } from 'preact'
import { useEffect, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { capitalize } from '../../services/kinds/enum-names.ts'
import { isStalePlan } from '../live/plan.ts'
import { useCall } from '../live/query.ts'
import { clearWarnings } from '../live/warnings.ts'
import { Alert } from './alert.tsx'
import { Button } from './button.tsx'
import { Command } from './command.tsx'
import { resetDialogState } from './dialog-state.ts'
import { showToast } from './toast.tsx'

export interface ActionProps {
  /** The label of the button that opens the dialog. */
  readonly label: string
  /** The dialog's heading, e.g. `Scale shop_web`. */
  readonly title: string
  readonly verb?: string
  /** The equivalent CLI command. */
  readonly command?: string | undefined
  readonly children?: ComponentChildren
  readonly icon?: LucideIcon
  /** Whether this is the main action of the page. */
  readonly isPrimary?: boolean
  readonly isDangerous?: boolean
  /** Performs the action and returns a message that describes the result. */
  readonly run: () => Promise<string>
  readonly disabled?: boolean
}

/** Keep the dialog's input in useDialogState() or useDraft(), which are reset when it closes. */
export function Action(props: ActionProps) {
  return <DialogButton {...props} dialog={close => <ConfirmDialog {...props} close={close} />} />
}

type DialogButtonProps = Pick<
  ActionProps,
  'label' | 'icon' | 'isPrimary' | 'isDangerous' | 'disabled'
> & {
  /** Mounted only while it is open, so that it loads its data when the user asks for it. */
  readonly dialog: (close: () => void) => ComponentChildren
}

export function DialogButton(props: DialogButtonProps) {
  const [isOpen, setOpen] = useState(false)
  return (
    <>
      <Button
        icon={props.icon}
        isPrimary={props.isPrimary}
        isDangerous={props.isDangerous}
        disabled={props.disabled}
        onClick={() => setOpen(true)}
      >
        {props.label}
      </Button>
      {isOpen && props.dialog(() => setOpen(false))}
    </>
  )
}

type RemoveProps = Partial<Pick<ActionProps, 'title' | 'icon' | 'command' | 'children'>> & {
  readonly name: string
  readonly remove: () => Promise<unknown>
}

export function RemoveAction({ name, remove, ...rest }: RemoveProps) {
  const run = (): Promise<string> => remove().then(() => `${name}: removed`)
  return <Action label="Remove…" title={`Remove ${name}`} isDangerous run={run} {...rest} />
}

export function ConfirmDialog({
  title,
  label,
  verb = label.replace('…', ''),
  command,
  children,
  isDangerous,
  isIncomplete = false,
  run,
  close,
}: ActionProps & {
  /** Whether the dialog does not yet show what the user would confirm. */
  readonly isIncomplete?: boolean
  readonly close: () => void
}) {
  // This error is shown above the new plan, which may be longer than the dialog.
  const [isStale, setStale] = useState(false)
  const failed = (thrown: unknown): never => {
    setStale(isStalePlan(thrown))
    throw thrown
  }
  const submit = useCall(async () => {
    clearWarnings()
    showToast(await run().catch(failed))
    close()
  })
  useLayoutEffect(() => resetDialogState, [])
  const error = submit.isBusy ? '' : capitalize(submit.error)
  return (
    <Dialog title={title} close={close}>
      <form
        onSubmit={event => {
          event.preventDefault()
          submit.run()
        }}
      >
        {isStale && <Alert text={error} />}
        {children}
        {command !== undefined && <Command line={command} />}
        {!isStale && <Alert text={error} />}
        <div class="buttons">
          <button
            type="submit"
            class={isDangerous ? 'main danger' : 'main'}
            disabled={submit.isBusy || isIncomplete}
          >
            {submit.isBusy ? 'Working…' : verb}
          </button>
          <button type="button" onClick={close}>
            Cancel
          </button>
        </div>
      </form>
    </Dialog>
  )
}

export function Dialog({
  title,
  close,
  children,
  className = '',
}: {
  readonly title: string
  readonly close: () => void
  readonly children: ComponentChildren
  readonly className?: string
}) {
  const dialog = useRef<HTMLDialogElement>(null)
  const heading = useId()
  useEffect(() => dialog.current?.showModal(), [])
  return (
    <dialog ref={dialog} class={className} aria-labelledby={heading} onClose={close}>
      <h2 id={heading}>{title}</h2>
      {children}
    </dialog>
  )
}
