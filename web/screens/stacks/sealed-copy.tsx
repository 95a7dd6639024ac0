// Shows that a stack is a sealed copy, and follows its preparation and removal.
import { signal } from '@preact/signals'
import { cloneProgress } from '../../../services/format/clone.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { cloneFailure } from '../../../services/stack/clone-failure.ts'
import { control } from '../../live/call.ts'
import type { SealedCopy } from '../../live/copies.ts'
import { useQuery } from '../../live/query.ts'
import { exactTime } from '../../model/time.ts'
import { Alert } from '../../parts/alert.tsx'
import { Status } from '../../parts/shape.tsx'

interface CopyProps {
  readonly copy: SealedCopy
}

/** The copy that this page has requested last. If it fails, only its event remains. */
const expected = signal({ name: '', id: '' })

export function expectCopy(name: string, id: string): void {
  expected.value = { name, id }
}

export const isCopyBusy = (copy: SealedCopy | undefined): boolean =>
  Boolean(copy?.removing || copy?.clone.preparation)

export function CopyOrigin({ copy: { clone } }: CopyProps) {
  return <span class="soft">sealed copy of {clone.source}</span>
}

/** The state of a copy for which isCopyBusy() is true. */
export function CopyProgress({ copy: { clone, removing } }: CopyProps) {
  const removal = ['removing it with its data', clone.problem].filter(Boolean).join(': ')
  return removing ? (
    <Status look="stopping" text={removal} />
  ) : (
    <Status look="starting" text={cloneProgress(clone)} />
  )
}

export function CopyNotice({ copy: { clone } }: CopyProps) {
  const { source, revision, dataAtMs, without } = clone
  return (
    <p class="notice">
      This is a sealed copy of <a href={`#/stacks/${source}`}>{source}</a>, made from revision{' '}
      {revision}
      {dataAtMs > 0 && ` and the data of ${exactTime(dataAtMs)}`}
      {without.length > 0 && `, without ${without.join(', ')}`}. It reaches nothing outside itself,
      and has no ports, routes, schedules or backups. To use it, open a service’s shell or run{' '}
      <code>skein port-forward</code>.
    </p>
  )
}

/** Says why the requested copy has failed, also after it has been removed. */
export function CopyFailure({
  name,
  copy,
}: {
  readonly name: string
  readonly copy: SealedCopy | undefined
}) {
  const goneId = !copy && expected.value.name === name ? expected.value.id : ''
  const { data } = useQuery(async () => goneId && cloneFailure(control, goneId), [goneId])
  const reason = copy ? copy.clone.error : goneId && data
  if (!reason) return null
  return <Alert text={`Could not make the copy; nothing of it is kept. ${capitalize(reason)}`} />
}
