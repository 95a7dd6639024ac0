// Runs the planned jobs, each as soon as the machine has room for it.
import { setMaxListeners } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { linkBasePrograms } from './base-programs.ts'
import { bundleJobs } from './bundle.ts'
import { type JobOptions, runJob } from './job.ts'
import { type Job, type JobLimits, nextJob } from './plan.ts'
import { ROOT, tierOf } from './tiers.ts'

export const BUILD_DIR = join(ROOT, '.build')

/** @throws {Error} if a signal interrupts the run */
export async function runJobs(
  jobs: readonly Job[],
  limits: JobLimits,
  observers: Pick<JobOptions, 'meter' | 'onResult'>,
): Promise<void> {
  mkdirSync(BUILD_DIR, { recursive: true })
  // Each run has its own bundles, so that several runs can share a checkout.
  const dir = mkdtempSync(join(BUILD_DIR, 'run-'))
  // Saves a third of the CPU time of every `skein` command.
  process.env['NODE_COMPILE_CACHE'] ??= join(dir, 'compiled')
  const abort = new AbortController()
  const { signal } = abort
  setMaxListeners(0, signal)
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.once(name, () => abort.abort(new Error(`interrupted by ${name}`)))
  try {
    const programs = await bundleJobs(jobs, dir)
    const logDir = join(BUILD_DIR, 'logs')
    const basePath = linkBasePrograms(join(dir, 'bin'))
    const waiting = new Set(jobs)
    const running = new Map<Job, Promise<Job>>()
    while (waiting.size + running.size > 0) {
      signal.throwIfAborted()
      const job = nextJob([...waiting], [...running.keys()], limits)
      if (job === undefined) {
        running.delete(await Promise.race(running.values()))
        continue
      }
      waiting.delete(job)
      const args = programs.get(job) ?? []
      const path = job.files.every(file => tierOf(file) === 'unit') ? basePath : undefined
      const finished = runJob(job, { args, path, logDir, signal, ...observers })
      running.set(
        job,
        finished.then(() => job),
      )
    }
  } finally {
    abort.abort()
    rmSync(dir, { recursive: true, force: true })
  }
}
