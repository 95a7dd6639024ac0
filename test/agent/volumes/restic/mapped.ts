import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import type { Test } from 'tap'

/**
 * A script that keeps each file memory-mapped, so that its pages stay dirty between writes. It is
 * needed because Node.js does not support mmap.
 */
const WRITER = `
import json, mmap, os, sys
maps = {}
for line in sys.stdin:
    path, offset, text = json.loads(line)
    inode = os.stat(path).st_ino
    if inode not in maps:
        with open(path, 'r+b') as file:
            maps[inode] = mmap.mmap(file.fileno(), 0)
    maps[inode][offset:offset + len(text)] = text.encode()
    print(flush=True)
`
/**
 * A script that creates and deletes temporary files, links and directories in the directories
 * passed as arguments.
 */
const CHURN = `
import os, sys, time
paths = [f'{directory}/tmp-{n}' for directory in sys.argv[1:] for n in range(12)]
parent = os.getppid()
while os.getppid() == parent:
    for n, path in enumerate(paths):
        if os.path.lexists(path): (os.rmdir if n % 3 == 0 else os.unlink)(path)
        elif n % 3 == 0: os.mkdir(path)
        elif n % 3 == 1: os.symlink('nowhere', path)
        else: open(path, 'w').close()
    time.sleep(0.01)
`

export type MappedWrite = (path: string, offset: number, text: string) => Promise<void>

/**
 * Writes to files through a shared memory mapping, as LMDB and SQLite can. A write must not change
 * the file's size.
 */
export function mappedWriter(t: Test): MappedWrite {
  const child = spawn('python3', ['-c', WRITER], { stdio: ['pipe', 'pipe', 'inherit'] })
  const closed = once(child, 'close')
  t.teardown(() => child.kill() && closed)
  const lines = createInterface(child.stdout)
  return async (...write) => {
    child.stdin.write(`${JSON.stringify(write)}\n`)
    await once(lines, 'line', { signal: AbortSignal.timeout(60_000) })
  }
}

/**
 * Continuously creates and deletes entries named tmp-*.
 * @returns a function that stops the churn
 */
export function churn(t: Test, directories: readonly string[]): () => Promise<void> {
  const child = spawn('python3', ['-c', CHURN, ...directories], { stdio: 'inherit' })
  const closed = once(child, 'close')
  const stop = async (): Promise<void> => {
    child.kill()
    await closed
  }
  t.teardown(stop)
  return stop
}
