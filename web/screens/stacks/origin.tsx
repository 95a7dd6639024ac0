// Says where the editor's text comes from, and whether it still describes the stack.
import type { StackFiles } from '../../../proto/console.ts'
import { namesText } from '../../../services/format/counted.ts'
import { isChange } from '../../../services/stack/steps.ts'
import { deploy } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { Button } from '../../parts/button.tsx'
import { differences } from '../../parts/plan.tsx'

export function Origin({
  stack,
  files: { written, reason },
  isGenerated,
  choose,
}: {
  readonly stack: string
  readonly files: StackFiles
  readonly isGenerated: boolean
  readonly choose: (isGenerated: boolean) => void
}) {
  const check = useQuery(
    async () =>
      written && deploy({ ...written, name: stack, prune: false, dryRun: true, keepImages: true }),
    [stack, written],
  )
  if (!written)
    return <p class="notice">This file is generated from the running stack, because {reason}.</p>
  if (isGenerated)
    return (
      <div class="notice origin">
        <p>
          This file is generated from the running stack. Deploying it replaces the stored file, its
          comments and its variables.
        </p>
        <Button onClick={() => choose(false)}>Use the stored file</Button>
      </div>
    )
  const steps = check.data ? differences(check.data) : []
  if (steps.length === 0 && check.error === '') return null
  const names = steps.map(({ kind, name }) => `${kind} ${name}`)
  return (
    <div class="notice wait origin" role="status">
      {check.error === '' ? (
        <p>
          <b>Changed outside this file:</b> {namesText(names)}.{' '}
          {steps.some(isChange) && 'Deploying the file undoes these changes. '}
          The plan shows the details.
        </p>
      ) : (
        <p>
          <b>This file cannot be deployed as it is:</b> {check.error}
        </p>
      )}
      <Button onClick={() => choose(true)}>Use a generated file</Button>
    </div>
  )
}
