// The form for creating or editing a service or a container, next to its plan.
import { Check, Plus } from 'lucide-preact'
import type { ComponentChildren } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { pluralize } from '../../../services/format/counted.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { useQueryParameters } from '../../live/location.ts'
import { Alert } from '../../parts/alert.tsx'
import { Button, LinkButton } from '../../parts/button.tsx'
import { Command } from '../../parts/command.tsx'
import { RevealButton } from '../../parts/environment.tsx'
import { Section } from '../../parts/section.tsx'
import { useUnsavedGuard } from '../../parts/unsaved.tsx'
import { type CommandWord, createNetworkCommand, shellLine } from './command-line.ts'
import { createNetworks, missingNetworks } from './context.ts'
import { EnvironmentRows } from './environment.tsx'
import type { FormEdit, WorkloadForm } from './fields.ts'
import { Controls, focusField } from './inputs.tsx'
import { describeEdit } from './plan.ts'
import { Card, Connections, General, Runtime, Storage } from './sections.tsx'
import { type FormContext, validateForm } from './validate.ts'
import './form.css'

/** What saving a valid form does. */
export interface FormOutcome {
  /** Sentences about the effect on running tasks or containers. */
  readonly effects: readonly string[]
  readonly commands: readonly (readonly CommandWord[])[]
  /** @returns the path of the page to open */
  readonly save: () => Promise<string>
}

export interface FormProps {
  readonly context: FormContext
  readonly edit: FormEdit
  /** The form as it was opened, if that is not `edit.initial`. */
  readonly suggested?: WorkloadForm
  readonly setForm: (form: WorkloadForm) => void
  /** Called only if the form is valid. */
  readonly outcome: () => FormOutcome
  /** A notice about a concurrent change, which prevents saving. */
  readonly conflict?: ComponentChildren
  readonly cancelHref: string
}

export function Form(props: FormProps) {
  const { context, edit, suggested = edit.initial, setForm, conflict } = props
  const { form } = edit
  const [isRevealed, setRevealed] = useState(false)
  const [isSubmitted, setSubmitted] = useState(false)
  const [isSaving, setSaving] = useState(false)
  const [failure, setFailure] = useState('')
  // The variable that a link adds is not the user's edit.
  const opened = withVariable(suggested, useQueryParameters().get('env'))
  const differsFrom = (initial: WorkloadForm): boolean =>
    describeEdit({ initial, form }, false).length > 0
  const leave = useUnsavedGuard(differsFrom(suggested) && differsFrom(opened))
  useLinkedField(form, setForm)
  const errors = validateForm(edit, context)
  const networks = missingNetworks(edit, context)
  const changes = describeEdit(edit, isRevealed)
  const outcome = errors.size === 0 && changes.length > 0 ? props.outcome() : undefined
  const isBlocked = isSaving || changes.length === 0 || Boolean(conflict)
  const submit = async (): Promise<void> => {
    setSubmitted(true)
    setFailure('')
    if (!outcome) return focusFirstError()
    setSaving(true)
    try {
      await createNetworks(networks, form.stack)
      leave(await outcome.save())
    } catch (thrown) {
      setFailure(capitalize(messageOf(thrown)))
      setSaving(false)
    }
  }
  const change = (fields: Partial<WorkloadForm>): void => setForm({ ...form, ...fields })
  const commands = outcome && [
    ...networks.map(name => createNetworkCommand(name, form.stack)),
    ...outcome.commands,
  ]
  const reveal = <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />
  const action = context.isNew ? `Create ${context.kind}` : 'Save changes'
  const problem = `Correct ${pluralize(errors.size, 'field')} to continue.`
  return (
    <form
      class="workload"
      noValidate
      onSubmit={event => {
        event.preventDefault()
        if (!isBlocked) void submit()
      }}
    >
      <Controls.Provider value={{ form, errors, isSubmitted, change }}>
        <div inert={isSaving}>
          <General {...context} />
          <Card name="environment" title="Environment" actions={form.env.length > 0 && reveal}>
            <EnvironmentRows isRevealed={isRevealed} />
          </Card>
          <Connections {...context} />
          <Storage {...context} />
          <Runtime {...context} />
        </div>
      </Controls.Provider>
      <div class="review">
        <Section title="Plan">
          {!isSaving && conflict}
          {changes.length === 0 && <p class="soft">No changes.</p>}
          <Plan lines={[...networks.map(name => `Create network ${name}`), ...changes]} />
          {outcome?.effects.map(effect => (
            <p key={effect}>{effect}</p>
          ))}
          {commands && (
            <Command line={shellLine(commands, true)} shown={shellLine(commands, isRevealed)} />
          )}
          <div class="submit">
            <Alert text={isSubmitted && errors.size > 0 ? problem : failure} />
            <div class="buttons">
              <button type="submit" class="main" disabled={isBlocked}>
                {context.isNew ? <Plus /> : <Check />}
                {isSaving ? 'Working…' : action}
              </button>
              <LinkButton href={props.cancelHref}>Cancel</LinkButton>
            </div>
          </div>
        </Section>
      </div>
    </form>
  )
}

/** Lists what someone else has changed since the form was opened. */
export function Conflict({
  kind,
  edit,
  merge,
}: {
  readonly kind: FormContext['kind']
  readonly edit: FormEdit
  readonly merge: () => void
}) {
  return (
    <div class="notice wait" role="alert">
      <p>This {kind} has changed since you opened the form.</p>
      <Plan lines={describeEdit(edit, false)} />
      <p>Where you both changed the same setting, the merge keeps your change.</p>
      <Button onClick={merge}>Merge with my changes</Button>
    </div>
  )
}

function Plan({ lines }: { readonly lines: readonly string[] }) {
  if (lines.length === 0) return null
  return (
    <ul class="plan-lines">
      {lines.map((line, at) => (
        <li key={at}>{line}</li>
      ))}
    </ul>
  )
}

function focusFirstError(): void {
  requestAnimationFrame(() =>
    document.querySelector<HTMLElement>('.workload [aria-invalid=true]')?.focus(),
  )
}

/** Adds an empty variable, unless the form has it already. */
function withVariable(form: WorkloadForm, name: string | null): WorkloadForm {
  if (!name || form.env.some(row => row.name === name)) return form
  return { ...form, env: [...form.env, { name, value: '' }] }
}

/** Opens the form at the variable in `?env=NAME`, or at the card in `?section=NAME`. */
function useLinkedField(form: WorkloadForm, setForm: (form: WorkloadForm) => void): void {
  const query = useQueryParameters()
  const [name, section] = [query.get('env'), query.get('section')]
  useEffect(() => {
    if (name) {
      const at = form.env.findLastIndex(row => row.name === name)
      if (at < 0) setForm(withVariable(form, name))
      focusField(`env.${at < 0 ? form.env.length : at}.value`)
    } else if (section)
      requestAnimationFrame(() => {
        const card = document.getElementById(`section-${section}`)
        card?.querySelector<HTMLElement>('input, select, button')?.focus({ preventScroll: true })
        card?.scrollIntoView()
      })
  }, [name, section])
}
