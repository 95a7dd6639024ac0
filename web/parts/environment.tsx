import { Eye, EyeOff } from 'lucide-preact'
import { useState } from 'preact/hooks'
import { maskEntry } from '../../services/format/masking.ts'
import { Button } from './button.tsx'

/** Lists `NAME=value` entries. The values are not in the page until the user reveals them. */
export function Environment({ entries }: { readonly entries: readonly string[] }) {
  const [isRevealed, setRevealed] = useState(false)
  if (entries.length === 0) return <p class="soft">No variables are set.</p>
  const masked = entries.map(maskEntry)
  return (
    <div class="environment">
      <ul class="lines">
        {(isRevealed ? entries : masked).map((entry, at) => (
          <li key={at}>
            <code>{entry}</code>
          </li>
        ))}
      </ul>
      {masked.some((entry, at) => entry !== entries[at]) && (
        <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />
      )}
    </div>
  )
}

export function RevealButton({
  isRevealed,
  setRevealed,
}: {
  readonly isRevealed: boolean
  readonly setRevealed: (isRevealed: boolean) => void
}) {
  return (
    <Button icon={isRevealed ? EyeOff : Eye} onClick={() => setRevealed(!isRevealed)}>
      {isRevealed ? 'Hide values' : 'Reveal values'}
    </Button>
  )
}
