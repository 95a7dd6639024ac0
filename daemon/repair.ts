// Entry point of `skein manager repair`, which is implemented in daemon/repair/log.ts. It locates
// the data directory as the daemon does and takes the same lock, so that the two never use the
// directory concurrently.
import { createInterface } from 'node:readline/promises'
import { nodeFs } from 'raft-ts/storage'
import { decodeUtf8 } from '../runtime/decode.ts'
import { StatusError } from '../runtime/errors.ts'
import { systemFs } from '../runtime/fs.ts'
import { systemRandom } from '../runtime/random.ts'
import { configFile, resolveConfig } from './config.ts'
import { lockDataDir } from './process/data-lock.ts'
import { exitWithError } from './process/exit.ts'
import { repairCommand } from './repair/command.ts'
import { repairManager } from './repair/log.ts'

async function main(): Promise<void> {
  const command = repairCommand().exitOverride().parse()
  const { config, yes, unlockKeyFile, ...flags } = command.opts<Record<string, unknown>>()
  const file = await configFile(systemFs, String(config))
  const { dataDir } = resolveConfig(flags, process.env, file)
  if ((await systemFs.list(dataDir)).length === 0)
    throw new StatusError(
      'NotFound',
      `${dataDir} is empty or does not exist; specify the data directory with --data-dir`,
    )
  const unlock = await lockDataDir(dataDir, 'skein manager repair')
  try {
    await repairManager({
      dataDir,
      fs: systemFs,
      raftFs: nodeFs,
      random: systemRandom,
      write: text => process.stdout.write(text),
      confirm: async () => yes === true || confirmed(),
      unlockKey: () => unlockKey(typeof unlockKeyFile === 'string' ? unlockKeyFile : undefined),
    })
  } finally {
    unlock()
  }
}

/** Prompts for confirmation. Returns false if there is no terminal. */
async function confirmed(): Promise<boolean> {
  return /^y(es)?$/i.test((await promptUser('Truncate the log at that point? [y/N] ')) ?? '')
}

async function promptUser(question: string): Promise<string | undefined> {
  if (!process.stdin.isTTY) return undefined
  const prompt = createInterface({ input: process.stdin, output: process.stdout })
  try {
    return await prompt.question(question)
  } finally {
    prompt.close()
  }
}

async function unlockKey(path: string | undefined): Promise<string | undefined> {
  if (path === undefined) return promptUser('Unlock key for this manager: ')
  const bytes = await systemFs.read(path)
  if (bytes) return decodeUtf8(bytes).trim()
  throw new StatusError('NotFound', `--unlock-key-file: ${path} does not exist`)
}

main().catch(exitWithError)
