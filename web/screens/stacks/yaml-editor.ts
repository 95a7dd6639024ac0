import { yaml } from '@codemirror/lang-yaml'
import { HighlightStyle, syntaxHighlighting } from '@codemirror/language'
import { EditorView } from '@codemirror/view'
import { tags } from '@lezer/highlight'
import { basicSetup } from 'codemirror'
import type { RefObject } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { nonce } from '../../parts/nonce.ts'

const COLORS = HighlightStyle.define([
  { tag: [tags.propertyName, tags.definition(tags.propertyName)], color: 'var(--link)' },
  { tag: tags.string, color: 'var(--good)' },
  { tag: [tags.comment, tags.punctuation, tags.separator], color: 'var(--soft)' },
])

/** Shows an editor for `text` in the element that gets the returned `place` as its ref. */
export function useYamlEditor(
  text: string,
  changed: (text: string) => void,
  isShown: boolean,
): {
  readonly place: RefObject<HTMLDivElement | null>
  readonly goTo: (line: number, column: number) => void
} {
  const place = useRef<HTMLDivElement>(null)
  const editor = useRef<EditorView | undefined>(undefined)
  useLayoutEffect(() => {
    if (place.current) editor.current = yamlEditor(place.current, text, changed)
    return () => {
      editor.current?.destroy()
      editor.current = undefined
    }
  }, [isShown])
  useLayoutEffect(() => {
    const doc = editor.current?.state.doc
    if (doc && doc.toString() !== text)
      editor.current?.dispatch({ changes: { from: 0, to: doc.length, insert: text } })
  }, [text])
  return { place, goTo: (line, column) => editor.current && goTo(editor.current, line, column) }
}

function yamlEditor(parent: HTMLElement, doc: string, changed: (text: string) => void): EditorView {
  return new EditorView({
    parent,
    doc,
    extensions: [
      basicSetup,
      yaml(),
      syntaxHighlighting(COLORS),
      EditorView.cspNonce.of(nonce),
      EditorView.contentAttributes.of({ 'aria-label': 'Compose file', tabindex: '0' }),
      EditorView.updateListener.of(update => {
        if (update.docChanged) changed(update.state.doc.toString())
      }),
    ],
  })
}

/** Moves the cursor to a position and scrolls it into view. Lines and columns start at 1. */
function goTo(editor: EditorView, lineNumber: number, column: number): void {
  const line = editor.state.doc.line(Math.min(lineNumber, editor.state.doc.lines))
  const anchor = Math.min(line.from + column - 1, line.to)
  editor.dispatch({ selection: { anchor }, scrollIntoView: true })
  editor.focus()
}
