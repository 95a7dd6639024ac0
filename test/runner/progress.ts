// Remembers which test files have passed, so that a failed or interrupted run can be continued.
// Each file has its own marker, because several runs can share a checkout.
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { FileResult } from './job.ts'

export class RunProgress {
  readonly #dir: string

  constructor(dir: string) {
    this.#dir = dir
  }

  /** Starts a new run of the files. */
  reset(files: readonly string[]): void {
    for (const file of files) rmSync(this.#markerOf(file), { force: true })
  }

  add({ file, failures }: Pick<FileResult, 'file' | 'failures'>): void {
    if (failures.length > 0) return
    mkdirSync(dirname(this.#markerOf(file)), { recursive: true })
    writeFileSync(this.#markerOf(file), '')
  }

  /** Returns the files that failed or did not run. */
  remaining(files: readonly string[]): readonly string[] {
    return files.filter(file => !existsSync(this.#markerOf(file)))
  }

  #markerOf(file: string): string {
    return join(this.#dir, `${file}.passed`)
  }
}
