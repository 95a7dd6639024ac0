import { useState } from 'preact/hooks'
import type { ChangeTexts } from '../../proto/console.ts'
import { RevealButton } from './environment.tsx'

/** The number of changes shown before the rest are collapsed. */
const SHOWN = 3

/**
 * Lists changed fields, one per line. Values are masked until the user reveals them.
 * @param isOpen shows all changes without collapsing
 */
export function Changes({
  changes: { masked, revealed },
  isOpen = false,
}: {
  readonly changes: ChangeTexts
  readonly isOpen?: boolean
}) {
  const [isRevealed, setRevealed] = useState(false)
  if (masked.length === 0) return null
  const texts = isRevealed ? revealed : masked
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
      {masked.some((text, at) => text !== revealed[at]) && (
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
