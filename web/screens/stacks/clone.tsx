// Starts a sealed copy of a stack, after showing the plan of `skein stack clone`.
import { CopyPlus } from 'lucide-preact'
import { useEffect, useState } from 'preact/hooks'
import type { CloneStackResponse } from '../../../proto/index.ts'
import { hasCode } from '../../../runtime/errors.ts'
import { cloneLines } from '../../../services/format/clone.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { usePlan } from '../../live/plan.ts'
import { useQuery } from '../../live/query.ts'
import { tables } from '../../live/store.ts'
import { commandLine } from '../../model/command-line.ts'
import { ConfirmDialog, DialogButton } from '../../parts/action.tsx'
import { Alert } from '../../parts/alert.tsx'
import type { Binding } from '../../parts/binding.ts'
import { CheckInput, TextInput, useDraft } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { PlanWarnings } from '../../parts/plan.tsx'
import { stackOwner } from '../backups/owner.ts'
import { SHORT_SNAPSHOT } from '../backups/results.tsx'
import { SnapshotChoice } from '../backups/snapshot-choice.tsx'
import { expectCopy } from './sealed-copy.tsx'
import type { StackView } from './stack-state.tsx'

/** A plan measures the data on the nodes, so it is not requested for every keystroke. */
const TYPING_MS = 400

export function CloneStack(source: StackView) {
  return (
    <DialogButton
      label="Clone…"
      icon={CopyPlus}
      dialog={close => <CloneDialog {...source} close={close} />}
    />
  )
}

function CloneDialog({
  name: source,
  services,
  close,
}: StackView & { readonly close: () => void }) {
  const { form, fields } = useDraft({
    name: `${source}-copy`,
    snapshot: '',
    withExcluded: false,
    force: false,
  })
  const [without, setWithout] = useState<readonly string[]>([])
  const [lacksResources, setLacksResources] = useState(false)
  const { snapshot, force } = form
  const name = useSettled(form.name.trim())
  const withExcluded = form.withExcluded && snapshot === ''
  const request = { source, name, without, snapshot, withExcluded, force }
  const { plan, error, isBusy, confirm } = usePlan(
    () =>
      control.cloneStack({ ...request, dryRun: true }).catch(thrown => {
        if (hasCode(thrown, 'ResourceExhausted')) setLacksResources(true)
        throw thrown
      }),
    [name, without, snapshot, withExcluded, force],
  )
  const names = services
    .filter(({ service }) => !service.oneOff && !service.rollout?.hookOf)
    .map(each => each.name)
  const flags = {
    '--snapshot': snapshot.slice(0, SHORT_SNAPSHOT),
    '--with-excluded': withExcluded,
    '--force': force,
  }
  const omissions = without.flatMap(service => ['--without', service])
  return (
    <ConfirmDialog
      label="Clone"
      title={`Clone ${source}`}
      command={commandLine('skein stack clone', flags, ...omissions, source, name)}
      isIncomplete={!plan || name !== form.name.trim()}
      close={close}
      run={async () => {
        const { id } = await confirm(planToken => control.cloneStack({ ...request, planToken }))
        expectCopy(name, id)
        location.hash = `/stacks/${name}`
        return `${name}: copying ${source}`
      }}
    >
      <p>
        The copy runs this stack’s code on a copy of its data, and reaches nothing outside itself.
      </p>
      <TextInput label="Name" required {...fields.name} />
      {stackOwner(source)?.backup && <DataChoice source={source} {...fields.snapshot} />}
      {names.length > 1 &&
        names.map(service => (
          <CheckInput
            key={service}
            label={`Leave out ${service}`}
            value={without.includes(service)}
            change={isOut =>
              setWithout(isOut ? [...without, service] : without.filter(it => it !== service))
            }
          />
        ))}
      {snapshot === '' && hasExclusions(source) && (
        <CheckInput label="Also copy the data that checkpoints exclude" {...fields.withExcluded} />
      )}
      {lacksResources && (
        <CheckInput label="Copy even if the nodes seem to lack the memory" {...fields.force} />
      )}
      {plan && <ClonePlan source={source} name={name} plan={plan} />}
      {isBusy ? <Loading what="the plan" /> : error && <Alert text={capitalize(error)} />}
    </ConfirmDialog>
  )
}

function hasExclusions(source: string): boolean {
  return [...tables.stack.value.values()].some(
    stack => nameOf(stack) === source && stack.checkpointSettings?.exclude.length,
  )
}

function DataChoice({ source, ...binding }: Binding<string> & { readonly source: string }) {
  const backups = useQuery(() => control.listStackBackups({ name: source }), [source])
  return <SnapshotChoice label="Data as of" unselected="Now" query={backups} {...binding} />
}

function ClonePlan({
  plan,
  ...names
}: Readonly<Record<'name' | 'source', string>> & { readonly plan: CloneStackResponse }) {
  const [summary, ...details] = cloneLines(names, plan, Date.now())
  return (
    <>
      <div class="notice">
        <p>{summary}</p>
        <ul aria-label="Plan">
          {details.map(line => (
            <li key={line}>{line}</li>
          ))}
        </ul>
      </div>
      <PlanWarnings texts={plan.warnings} />
    </>
  )
}

/** Returns the text once it has stopped changing. */
function useSettled(text: string): string {
  const [settled, setSettled] = useState(text)
  useEffect(() => {
    const timer = setTimeout(() => setSettled(text), TYPING_MS)
    return () => clearTimeout(timer)
  }, [text])
  return settled
}
