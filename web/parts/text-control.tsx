import type { LooseInputHTMLAttributes } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { editedText, hasLineBreak, withLf } from '../model/line-breaks.ts'
import type { Binding } from './binding.ts'
import { pastedLines } from './pasted-lines.ts'

export interface TextControlProps
  extends Binding<string>,
    Pick<
      LooseInputHTMLAttributes,
      'id' | 'placeholder' | 'inputMode' | 'required' | 'aria-invalid' | 'aria-describedby'
    > {
  readonly class?: string
  /** The ID of a datalist with suggestions. */
  readonly list?: string
  readonly isMasked?: boolean | undefined
  /** Whether several lines can be pasted. Otherwise, refusePastedLines() applies. */
  readonly acceptsLines?: boolean | undefined
  readonly onPaste?: (event: ClipboardEvent) => void
  readonly onBlur?: () => void
}

/** An input that becomes a text area when its value has several lines. */
export function TextControl(props: TextControlProps) {
  const { value, change, isMasked, acceptsLines, list, ...rest } = props
  const area = useRef<HTMLTextAreaElement>(null)
  const [pastedEnd, setPastedEnd] = useState<number>()
  // The text area must not be replaced, and lose the focus, when its last line break is deleted.
  const [isEdited, setEdited] = useState(false)
  useLayoutEffect(() => {
    if (pastedEnd === undefined) return
    area.current?.focus()
    area.current?.setSelectionRange(pastedEnd, pastedEnd)
    setPastedEnd(undefined)
  }, [pastedEnd])
  const shared = { ...rest, autocapitalize: 'off', spellcheck: false } as const
  if (isEdited || hasLineBreak(value))
    return (
      <textarea
        {...shared}
        ref={area}
        class={`${rest.class ?? ''} ${isMasked ? 'masked' : ''}`}
        rows={4}
        autocomplete="off"
        value={withLf(value)}
        onInput={({ currentTarget }) => {
          setEdited(true)
          change(editedText(value, currentTarget.value))
        }}
      />
    )
  const insert = (event: ClipboardEvent | DragEvent): void => {
    const text = pastedLines(event)
    if (text === '') return
    event.preventDefault()
    const { selectionStart, selectionEnd } = event.target as HTMLInputElement
    const start = value.slice(0, selectionStart ?? 0) + text
    change(start + value.slice(selectionEnd ?? 0))
    setPastedEnd(start.length)
  }
  return (
    <input
      {...shared}
      {...(acceptsLines && { onPaste: insert, onDrop: insert })}
      list={list}
      type={(isMasked ? 'password' : 'text') as 'text'}
      autocomplete={isMasked ? 'new-password' : 'off'}
      value={value}
      onInput={({ currentTarget }) => change(currentTarget.value)}
    />
  )
}
