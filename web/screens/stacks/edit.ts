// What the editor holds, and how uploads and a failover fill it.
import { messageOf } from '../../../runtime/errors.ts'
import { isObject, tryParseJson } from '../../../runtime/json.ts'
import { shellQuote } from '../../../runtime/text.ts'
import { COMPOSE_LIMITS, limitExceededMessage } from '../../../services/compose/limits.ts'
import { decodeText } from '../../../services/format/text-file.ts'

export interface StackEdit {
  /** The stack's name, or '' to use the name in the file. */
  readonly name: string
  readonly text: string
  readonly variables: string
  readonly prune: boolean
  /** The version of the stack that the text was loaded from. */
  readonly stackVersion?: string
  /** The stack whose images are promoted, or '' for the images that the file names. */
  readonly imagesFrom?: string
  readonly force?: boolean
  readonly ignoreMigrationErrors?: boolean
  readonly skipCheckpoint?: boolean
}

export type UploadedPart = 'text' | 'variables'
export type UploadedTexts = Partial<Pick<StackEdit, UploadedPart>>

const TEXT_FIELDS = ['name', 'text', 'variables'] as const

/** Encodes the fields that the user changed, or returns '' if there are none. */
export function draftOf(edit: StackEdit, saved: StackEdit): string {
  const changed = TEXT_FIELDS.filter(key => edit[key] !== saved[key]).map(key => [key, edit[key]])
  if (changed.length === 0) return ''
  return JSON.stringify({ ...Object.fromEntries(changed), stackVersion: edit.stackVersion })
}

/** Applies the result of draftOf(). */
export function withDraft(saved: StackEdit, draft: string): StackEdit {
  const fields = tryParseJson(draft)
  if (!isObject(fields)) return saved
  const texts = [...TEXT_FIELDS, 'stackVersion'].filter(key => typeof fields[key] === 'string')
  return { ...saved, ...Object.fromEntries(texts.map(key => [key, fields[key]])) }
}

export function deployCommand(edit: StackEdit): string {
  const { name, imagesFrom, prune, force, ignoreMigrationErrors, skipCheckpoint } = edit
  const flags = [
    name.trim() !== '' && `--name ${shellQuote(name.trim())}`,
    imagesFrom && `--images-from ${shellQuote(imagesFrom)}`,
    prune && '--prune',
    force && '--force',
    ignoreMigrationErrors && '--ignore-migration-errors',
    skipCheckpoint && '--no-checkpoint',
  ]
  return ['skein deploy', ...flags.filter(Boolean), 'compose.yaml'].join(' ')
}

/**
 * Reads a compose file, an env file, or one of each.
 * @param target where the files go. By default, their names decide.
 * @throws Error that names the file
 */
export async function readUploads(
  files: readonly File[],
  target?: UploadedPart,
): Promise<UploadedTexts> {
  const texts: Partial<Record<UploadedPart, string>> = {}
  for (const file of files) {
    try {
      const key = target ?? targetOf(file.name)
      if (key in texts) throw new Error('the editor holds one compose file and one .env file')
      if (file.size > COMPOSE_LIMITS.fileBytes.most)
        throw new Error(limitExceededMessage('fileBytes'))
      texts[key] = decodeText(new Uint8Array(await file.arrayBuffer()))
    } catch (error) {
      throw new Error(`${file.name}: ${messageOf(error)}`, { cause: error })
    }
  }
  return texts
}

function targetOf(name: string): UploadedPart {
  if (/\.ya?ml(?:\.txt)?$/i.test(name)) return 'text'
  if (/(?:^|\.)env(?:\.|$)/i.test(name)) return 'variables'
  throw new Error('expected a .yaml, .yml or .env file; for other names, use an Upload button')
}
