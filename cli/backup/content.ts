// Writes and reads the built images and project files of a cluster backup.
import { createReadStream, existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { readContentFile } from '../../proto/content-file.ts'
import { newId } from '../../runtime/random.ts'
import { pluralize } from '../../services/format/counted.ts'
import { builtImagesOf } from '../../services/image/built-images.ts'
import { bundlesOf } from '../../services/project/bundle.ts'
import type { Api } from '../connection.ts'
import type { CommandContext } from '../context.ts'
import { type SourceFlags, readSource } from './source.ts'

const SUFFIX = '.content'

export interface BackupWithContent {
  readonly state: Uint8Array
  /** The verified content file, if the backup has one. */
  readonly content?: { readonly summary: string; read(): AsyncIterable<Uint8Array> }
}

/** Like readSource(), but also provides the backup's content until `use` has finished. */
export async function withBackup(
  context: CommandContext,
  file: string | undefined,
  flags: SourceFlags & { readonly withoutContent?: boolean },
  use: (backup: BackupWithContent) => Promise<void>,
): Promise<void> {
  if (flags.withoutContent === true) return use({ state: await readSource(context, file, flags) })
  // /tmp is often kept in memory.
  const download = join(context.env['TMPDIR'] || '/var/tmp', `skein-${newId(context.random)}`)
  const path = (file ?? download) + SUFFIX
  try {
    const state = await readSource(context, file, flags, path)
    if (!existsSync(path)) return await use({ state })
    await use({ state, content: { summary: await verify(path), read: () => read(path) } })
  } finally {
    if (file === undefined) await rm(path, { force: true })
  }
}

/** Writes the content file that accompanies a backup file. */
export async function writeContent(context: CommandContext, api: Api, file: string): Promise<void> {
  async function* chunks(): AsyncGenerator<Uint8Array, void, undefined> {
    for await (const { data } of api.backup({ stale: false, content: true }, context.interrupt))
      yield data
    context.interrupt.throwIfAborted()
  }
  const path = file + SUFFIX
  await context.writePrivateFile(path, chunks())
  context.stdout.write(`Backed up ${await verify(path)} to ${path}. Keep both files together.\n`)
}

/** Prints a note if services depend on content that a backup of the state does not include. */
export async function noteOmittedContent(context: CommandContext, api: Api): Promise<void> {
  // The note must not fail a backup.
  const { services } = await api.control.listServices({}).catch(() => ({ services: [] }))
  const { length } = services.filter(service => {
    const container = service.spec?.task?.container
    return (
      !service.rollout?.hookOf &&
      bundlesOf(container).length + builtImagesOf(container, service).length > 0
    )
  })
  if (length > 0)
    context.stderr.write(
      `Note: the backup omits the built images or large project files of ${pluralize(length, 'service')}; to include them, add --with-content\n`,
    )
}

const read = (path: string): AsyncIterable<Uint8Array> =>
  createReadStream(path, { highWaterMark: 2 ** 20 })

async function verify(path: string): Promise<string> {
  const { image, bundle } = await readContentFile(read(path))
  return `${pluralize(image, 'image')} and ${pluralize(bundle, 'project path')}`
}
