// An <input> replaces the line breaks of pasted or dropped text with spaces, without notice.
import { hasLineBreak, withLf } from '../model/line-breaks.ts'

/** Returns the event's text if it has several lines, or ''. Final line breaks do not count. */
export function pastedLines(event: ClipboardEvent | DragEvent): string {
  const data = 'clipboardData' in event ? event.clipboardData : event.dataTransfer
  const text = data?.getData('text') ?? ''
  return hasLineBreak(text.trimEnd()) ? withLf(text) : ''
}

/** Makes every input refuse several lines, unless it has handled them or is a search box. */
export function refusePastedLines(): void {
  const refuse = (event: ClipboardEvent | DragEvent): void => {
    const input = event.target
    if (!(input instanceof HTMLInputElement) || input.type === 'search') return
    if (event.defaultPrevented || pastedLines(event) === '') return
    event.preventDefault()
    input.setCustomValidity('This field takes only one line, so the text was not inserted.')
    input.reportValidity()
    for (const type of ['input', 'keydown', 'blur'])
      input.addEventListener(type, () => input.setCustomValidity(''), { once: true })
  }
  addEventListener('paste', refuse)
  addEventListener('drop', refuse)
}
