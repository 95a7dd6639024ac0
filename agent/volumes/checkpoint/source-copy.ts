// Copies one volume, directory or single file into an engine volume.
import { basename } from 'node:path'
import type { CheckpointSource } from '../../../proto/index.ts'
import { decodeUtf8 } from '../../../runtime/decode.ts'
import type { BackupDeps } from '../backup.ts'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { LocalCopy, supportsReflinks } from '../local-copy.ts'
import { type CopyPass, runScript } from '../local-copy/tools.ts'
import { recordPath } from '../seed/record.ts'
import { besideData, COMPLETE, setMarker } from '../swap/files.ts'
import { SPARE_BYTES } from '../swap/staging.ts'
import { addSpare } from './copies.ts'
import { type SpaceDeps, usedBytes } from '../space.ts'
import { bytesInScope } from './scope.ts'

/** The file from which a later request continues (see LocalCopy.save()). */
const PROGRESS = 'progress'
const COPY_FILE = 'cp -aT --reflink=auto --remove-destination "$1" "$2"'
const COPY_RECORD = 'rm -rf "$2" && if [ -d "$1" ]; then cp -aT --reflink=auto "$1" "$2"; fi'

export class SourceCopy {
  readonly copy: LocalEngineVolume
  readonly #deps: BackupDeps & SpaceDeps
  readonly #source: CheckpointSource
  readonly #data: LocalEngineVolume
  readonly #local: LocalCopy
  #fileBytes = 0

  /** @param data the source, as withDirectories() describes it */
  constructor(
    deps: BackupDeps & SpaceDeps,
    source: CheckpointSource,
    data: LocalEngineVolume,
    copy: LocalEngineVolume,
  ) {
    this.copy = copy
    this.#deps = deps
    this.#source = source
    this.#data = data
    this.#local = new LocalCopy(deps, data.path, copy.path, source.scope ?? undefined)
  }

  /** The size of the data, as of the latest pass. */
  get bytes(): number {
    return this.#fileBytes + this.#local.bytes
  }

  get copiedBytes(): number {
    return this.#fileBytes + this.#local.copiedBytes
  }

  /** Estimates the space that the copy needs, beyond what an earlier attempt has used. */
  async neededBytes(pass: CopyPass): Promise<number> {
    const from = this.#data.original ?? this.#data.path
    if (await supportsReflinks(this.#deps, from, besideData(this.copy, 'probe'))) return SPARE_BYTES
    const copied = await usedBytes(this.#deps, pass, this.copy.path)
    const bytes = await bytesInScope(this.#deps, pass, from, this.#source.scope ?? undefined)
    return SPARE_BYTES + Math.max(0, bytes - copied)
  }

  /** Takes over what an earlier request has copied, and copies the seed record. */
  async begin(pass: CopyPass): Promise<void> {
    const deps = this.#deps
    await setMarker(deps, this.copy, COMPLETE, false)
    const progress = await deps.fs.read(besideData(this.copy, PROGRESS))
    if (progress) this.#local.load(decodeUtf8(progress))
    await addSpare(deps, this.copy, pass)
    if (this.#data.isHostPath) return
    // The record cannot change, because the agent rejects seeding during the request.
    const records = [recordPath(this.#data.path), recordPath(this.copy.path)]
    await runScript(deps, pass, [COPY_RECORD, ...records])
  }

  async update(pass: CopyPass): Promise<void> {
    const { original } = this.#data
    await this.#deps.fs.remove(besideData(this.copy, PROGRESS))
    if (original === undefined) return this.#local.update(pass)
    if (pass.isInUse) return
    const file = `${this.copy.path}/${basename(this.#source.directory)}`
    await runScript(this.#deps, pass, [COPY_FILE, original, file])
    this.#fileBytes = (await this.#deps.largeFiles.size(file)) ?? 0
  }

  /** Syncs an unfinished copy, so that another request can continue from it. */
  async saveProgress(pass: CopyPass): Promise<void> {
    await this.sync(pass)
    await this.#deps.fs.write(besideData(this.copy, PROGRESS), this.#local.save())
  }

  async sync(pass: CopyPass): Promise<void> {
    await runScript(this.#deps, pass, ['sync -f "$1"', this.copy.path])
  }
}
