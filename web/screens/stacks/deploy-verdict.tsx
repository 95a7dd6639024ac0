// Follows a deploy that the editor has started, until the leader has decided its outcome.
import { deployVerdict } from '../../../services/format/deploy-verdict.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { control } from '../../live/call.ts'
import { usePoll } from '../../live/poll.ts'
import { Alert } from '../../parts/alert.tsx'

const OPEN_MS = 1_000
const DECIDED_MS = 10_000

export function DeployVerdict({
  name,
  revision,
}: {
  readonly name: string
  readonly revision: number
}) {
  const { data, error } = usePoll(
    async () =>
      deployVerdict(name, revision, (await control.listStackRevisions({ name })).revisions),
    ({ isFinal }) => (isFinal ? DECIDED_MS : OPEN_MS),
  )
  if (error !== '') return <Alert text={`Failed to load the deploy’s outcome: ${error}`} />
  if (!data) return null
  return (
    <div class={data.isFailure ? 'notice bad' : 'notice'} role="status" aria-label="Deploy">
      <p>
        <b>{data.isFailure ? capitalize(data.summary) : data.summary}</b>
      </p>
      {data.reasons.map(reason => (
        <p key={reason}>{reason}</p>
      ))}
    </div>
  )
}
