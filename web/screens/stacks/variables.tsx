import type { ComponentChildren } from 'preact'
import { useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { parseDotEnv } from '../../../services/compose/file/dotenv.ts'
import { ParseError } from '../../../services/format/parse-error.ts'
import { MASK } from '../../../services/format/masking.ts'
import { RevealButton } from '../../parts/environment.tsx'
import { Section } from '../../parts/section.tsx'

/** The stack's `.env`. Its values are not in the page until the user reveals them. */
export function Variables({
  text,
  change,
  upload,
}: {
  readonly text: string
  readonly change: (text: string) => void
  /** The button that uploads a file. */
  readonly upload: ComponentChildren
}) {
  const [isRevealed, setRevealed] = useState(false)
  return (
    <Section
      title="Variables"
      actions={
        <>
          {text !== '' && <RevealButton isRevealed={isRevealed} setRevealed={setRevealed} />}
          {upload}
        </>
      }
    >
      {isRevealed || text === '' ? (
        <textarea
          aria-label="Variables"
          placeholder="NAME=value"
          rows={6}
          spellcheck={false}
          value={text}
          onInput={event => {
            setRevealed(true)
            change(event.currentTarget.value)
          }}
        />
      ) : (
        <Masked text={text} />
      )}
      <p class="soft hint">
        Values for <code>{'${NAME}'}</code> in the file, as in a <code>.env</code> file.
        {text !== '' && !isRevealed && ' Reveal them to edit.'}
      </p>
    </Section>
  )
}

function Masked({ text }: { readonly text: string }) {
  try {
    const names = [...parseDotEnv(text, {}).values.keys()]
    return <pre>{names.map(name => `${name}=${MASK}`).join('\n') || 'No variables'}</pre>
  } catch (error) {
    const problem =
      error instanceof ParseError
        ? `line ${error.line} is not a valid NAME=value`
        : messageOf(error)
    return <p class="error">The variables cannot be read: {problem}.</p>
  }
}
