import { useState } from 'preact/hooks'
import { maskChange } from '../../services/format/masking.ts'
import { RevealButton } from './environment.tsx'

/** The number of changes shown before the rest are collapsed. */
const SHOWN = 3

/**
 * Lists changed fields, one per line. Environment values are masked until the user reveals them.
 * @param isOpen shows all changes without collapsing
 */
export function Changes({
  changes,
  isOpen = false,
}: {
  readonly changes: readonly string[]
  readonly isOpen?: boolean
}) {
  const [isRevealed, setRevealed] = useState(false)
  if (changes.length === 0) return null
  const masked = changes.map(maskChange)
  const texts = isRevealed ? changes : masked
  const shown = isOpen ? texts : texts.slice(0, SHOWN)
  const rest = texts.slice(shown.length)
  return (
    <div class="changes">
      <Lines texts={shown} />
      {rest.length > 0 && (
        <details>
          <summary>{rest.length} more</summary>
          <Lines texts={rest} />
        </details>
      )}
      {masked.some((text, at) => text !== changes[at]) && (
        <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />
      )}
    </div>
  )
}

function Lines({ texts }: { readonly texts: readonly string[] }) {
  return (
    <ul>
      {texts.map((text, at) => (
        <li key={at}>
          <code>{text}</code>
        </li>
      ))}
    </ul>
  )
}
