// The compose file editor, with the file's variables, the plan and a deploy button.
import { Eye } from 'lucide-preact'
import { useLayoutEffect, useState } from 'preact/hooks'
import type { StackFiles } from '../../../proto/console.ts'
import { messageOf } from '../../../runtime/errors.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { get } from '../../live/call.ts'
import { useKeptState } from '../../live/kept-state.ts'
import { useQuery } from '../../live/query.ts'
import { draft } from '../../live/session.ts'
import { Alert } from '../../parts/alert.tsx'
import { Button } from '../../parts/button.tsx'
import { LinkNotice } from '../../parts/deploy-notice.tsx'
import { Loading } from '../../parts/loading.tsx'
import { Page } from '../../parts/page.tsx'
import { Section } from '../../parts/section.tsx'
import { confirmDiscard, useUnsavedGuard } from '../../parts/unsaved.tsx'
import { DeployFromGit } from '../git/link-dialog.tsx'
import { Deploy } from './deploy.tsx'
import { type StackEdit, type UploadedPart, draftOf, readUploads, withDraft } from './edit.ts'
import { hasPrivateKey, maskedFile } from './masked-file.ts'
import { Origin } from './origin.tsx'
import { UploadButton, useDroppedFiles } from './upload.tsx'
import { Variables } from './variables.tsx'
import { useYamlEditor } from './yaml-editor.ts'
import './editor.css'

const EXAMPLE = `name: hello
services:
  web:
    image: nginx:1
    ports: ['8080:80']
    deploy:
      replicas: 2
`

/** The stack editor. @param stack the stack to edit, or undefined for a new stack */
export function Editor({ stack }: { readonly stack?: string }) {
  const above = [['Stacks', '#/stacks']] as const
  if (stack === undefined)
    return (
      <Page title="Deploy a stack" above={above} actions={<DeployFromGit />} isWide>
        <Form stack="" />
      </Page>
    )
  return (
    <Page title={`Edit ${stack}`} above={[...above, [stack, `#/stacks/${stack}`]]} isWide>
      <LinkNotice stack={stack} />
      <StoredForm stack={stack} />
    </Page>
  )
}

const loadFiles = (stack: string): Promise<StackFiles> =>
  get(`/api/stack/${encodeURIComponent(stack)}`)

function StoredForm({ stack }: { readonly stack: string }) {
  const { data, error } = useQuery(() => loadFiles(stack), [stack])
  if (data) return <Form stack={stack} first={data} />
  if (error === '') return <Loading what="the compose file" />
  return <Alert text={capitalize(error)} />
}

function savedEdit(name: string, files: StackFiles | undefined, isGenerated: boolean): StackEdit {
  const generated = { text: files?.text ?? EXAMPLE, variables: '' }
  const stackVersion = files?.stackVersion ?? ''
  return { name, prune: false, stackVersion, ...((!isGenerated && files?.written) || generated) }
}

/** The state of the form, with the operations that could discard it. */
function useEdit(stack: string, first: StackFiles | undefined) {
  const [files, setFiles] = useState(first)
  const [isGenerated, setGenerated] = useKeptState('isGenerated', () => false)
  const saved = savedEdit(stack, files, isGenerated)
  const [edit, setEdit] = useKeptState('edit', () => withDraft(saved, draft.text))
  const [uploadError, setUploadError] = useState('')
  const isDirty = draftOf(edit, saved) !== ''
  useLayoutEffect(() => {
    // After a failover, the editor opens with the stored file.
    draft.text = draftOf(edit, savedEdit(stack, files, false))
    return () => void (draft.text = '')
  }, [edit])
  const change = (changes: Partial<StackEdit>): void => setEdit(now => ({ ...now, ...changes }))
  return {
    files,
    edit,
    change,
    isGenerated,
    uploadError,
    leave: useUnsavedGuard(isDirty),
    choose: async (generated: boolean): Promise<void> => {
      if (isDirty && !(await confirmDiscard('The other file replaces them.'))) return
      setGenerated(generated)
      setEdit(savedEdit(stack, files, generated))
    },
    reload: async (): Promise<void> => {
      if (isDirty && !(await confirmDiscard('The current file replaces them.'))) return
      try {
        const current = await loadFiles(stack)
        setFiles(current)
        setEdit(savedEdit(stack, current, isGenerated))
      } catch (error) {
        setUploadError(capitalize(messageOf(error)))
      }
    },
    upload: async (chosen: readonly File[], target?: UploadedPart): Promise<void> => {
      setUploadError('')
      try {
        const texts = await readUploads(chosen, target)
        const isLost = (['text', 'variables'] as const).some(
          key => key in texts && edit[key] !== saved[key] && edit[key] !== texts[key],
        )
        if (!isLost || (await confirmDiscard('The upload replaces them.'))) change(texts)
      } catch (error) {
        setUploadError(messageOf(error))
      }
    },
  }
}

function Form({ stack, first }: { readonly stack: string; readonly first?: StackFiles }) {
  const { files, edit, change, isGenerated, uploadError, leave, choose, reload, upload } = useEdit(
    stack,
    first,
  )
  const [isRevealed, setRevealed] = useState(false)
  const isCovered = !isRevealed && hasPrivateKey(savedEdit(stack, files, isGenerated).text)
  const { place, goTo: moveCursor } = useYamlEditor(edit.text, text => change({ text }), !isCovered)
  const goTo = (line: number, column: number): void => {
    setRevealed(true)
    requestAnimationFrame(() => moveCursor(line, column))
  }
  const isOver = useDroppedFiles(dropped => void upload(dropped))
  const uploadButton = (label: string, target: UploadedPart) => (
    <UploadButton label={label} receive={chosen => void upload(chosen, target)} />
  )
  return (
    <>
      {files && (
        <Origin
          stack={stack}
          files={files}
          isGenerated={isGenerated}
          choose={is => void choose(is)}
        />
      )}
      <Alert text={uploadError} />
      <div class={isOver ? 'editor dropping' : 'editor'}>
        <Section title="Compose file" actions={uploadButton('Upload file', 'text')}>
          {isCovered && (
            <>
              <div class="notice origin">
                <p>Values are masked.</p>
                <Button icon={Eye} onClick={() => setRevealed(true)}>
                  Reveal and edit
                </Button>
              </div>
              <pre>{maskedFile(edit.text)}</pre>
            </>
          )}
          {!isCovered && <div ref={place} class="editor-code" />}
          <p class="soft hint">You can also drop a compose file and its .env on this page.</p>
        </Section>
        <div class="beside">
          <Deploy
            edit={edit}
            change={change}
            isNew={!files}
            goTo={goTo}
            leave={leave}
            reload={() => void reload()}
          />
          <Variables
            text={edit.variables}
            change={variables => change({ variables })}
            upload={uploadButton('Upload .env', 'variables')}
          />
        </div>
      </div>
    </>
  )
}
