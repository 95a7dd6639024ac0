import { ClipboardPaste } from 'lucide-preact'
import { useContext, useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { Button } from '../../parts/button.tsx'
import { isHiddenValue } from './fields.ts'
import { Controls, Field, fieldId, focusField, Rows } from './inputs.tsx'
import { withDotEnv } from './variables.ts'

/** The environment variables. `.env` text can be pasted into a name or into a box of its own. */
export function EnvironmentRows({ isRevealed }: { readonly isRevealed: boolean }) {
  const { form, change } = useContext(Controls)
  const [pasted, setPasted] = useState<{ readonly text: string; readonly error?: string }>()
  const add = (text: string): void => {
    try {
      change({ env: withDotEnv(form.env, text) })
      setPasted(undefined)
    } catch (thrown) {
      setPasted({ text, error: capitalize(messageOf(thrown)) })
    }
  }
  const onPaste = (event: ClipboardEvent): void => {
    const text = event.clipboardData?.getData('text') ?? ''
    if (!text.includes('=')) return
    event.preventDefault()
    add(text)
  }
  const open = (): void => {
    setPasted(pasted ?? { text: '' })
    focusField('dotenv')
  }
  const paste = (
    <Button icon={ClipboardPaste} onClick={open}>
      Paste .env
    </Button>
  )
  return (
    <>
      <Rows list="env" noun="variable" buttons={paste}>
        {({ row, bind }) => (
          <>
            <Field label="Variable" isCode {...bind('name')} onPaste={onPaste} />
            <Field
              label="Value"
              isCode
              acceptsLines
              isMasked={!isRevealed}
              {...bind('value')}
              {...(isHiddenValue(row) && { value: '', placeholder: 'Hidden; type to replace' })}
            />
          </>
        )}
      </Rows>
      {pasted && (
        <div class="field">
          <label for={fieldId('dotenv')}>Contents of a .env file</label>
          <textarea
            id={fieldId('dotenv')}
            class="code"
            rows={6}
            spellcheck={false}
            value={pasted.text}
            onInput={event => setPasted({ text: event.currentTarget.value })}
          />
          <small role="alert" class="error">
            {pasted.error}
          </small>
          <div class="buttons">
            <Button onClick={() => add(pasted.text)}>Import variables</Button>
            <Button onClick={() => setPasted(undefined)}>Close</Button>
          </div>
        </div>
      )}
    </>
  )
}
