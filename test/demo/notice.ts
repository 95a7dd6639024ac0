// Tells the user what the demo is about to change on this machine.
import { setTimeout as sleep } from 'node:timers/promises'
import { LAB_PACKAGES, missingPackages } from '../lab/install.ts'
import { labRoot } from '../lab/layout.ts'

const CANCEL_SECONDS = 10

/** If packages will be installed, a user at a terminal gets time to cancel. */
export async function announceChanges(): Promise<void> {
  const packages = await missingPackages(LAB_PACKAGES)
  console.log(`The hosts and their images are stored in ${labRoot()}.`)
  if (packages.length === 0) return console.log('No system packages need to be installed.\n')
  console.log(`These packages and their dependencies will be installed with apt-get:
  ${packages.join(' ')}
They stay installed. Their services are not started now, but may start at the next boot.\n`)
  if (!process.stdout.isTTY) return
  console.log(`Press Ctrl-C within ${CANCEL_SECONDS} seconds to cancel.\n`)
  await sleep(CANCEL_SECONDS * 1000)
}
