// Loads a backup from standard input into an in-memory store, and prints a summary of its contents
// as JSON. The CLI runs this program because it does not include the store.
import { buffer } from 'node:stream/consumers'
import { readBackup } from '../proto/backup-file.ts'
import { createMemoryStore } from '../manager/state/store/memory-proposer.ts'
import { readRestorable } from '../manager/cluster-backup/restore/state.ts'
import { systemClock } from '../runtime/clock.ts'
import { messageOf } from '../runtime/errors.ts'
import { silentLog } from '../runtime/log.ts'
import { systemRandom } from '../runtime/random.ts'

async function main(): Promise<void> {
  const { header, body } = readBackup(await buffer(process.stdin))
  const state = readRestorable(body)
  const store = createMemoryStore({ clock: systemClock, random: systemRandom, log: silentLog })
  store.restore(state, state.version)
  process.stdout.write(JSON.stringify({ header, objects: store.counts() }))
}

main().catch((error: unknown) => {
  process.stderr.write(messageOf(error))
  process.exitCode = 1
})
