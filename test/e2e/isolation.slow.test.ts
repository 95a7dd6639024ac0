// Goal: a role that is limited to one stack cannot affect other stacks, the hosts or the managers.
// Method: runs the cases in isolation/ on one cluster of three hosts. Each case removes what it
// created. ISOLATION_CASE selects the cases whose title contains it.
import t, { type Test } from 'tap'
import { consoleDocuments, consoleSession } from './isolation/console.ts'
import { backupPassword, guardNames, labelHashes } from './isolation/names.ts'
import { defaultBridge, encryptedIngress, plainIngress } from './isolation/networks.ts'
import { type World, worldFor } from './isolation/world.ts'
import { ordinarySettings, reservedPorts, subnets } from './isolation/limits.ts'

const CASES: Readonly<Record<string, (t: Test, world: World) => Promise<void>>> = {
  // This case replaces the ingress network, so it runs before anything uses that network.
  'stacks are separated on an encrypted ingress network': encryptedIngress,
  'stacks are separated on the ingress network, even without the daemon': plainIngress,
  'stacks are separated on the default bridge': defaultBridge,
  "a team cannot take the name of another stack's guard": guardNames,
  'a password hash in a label is hidden, and survives an update': labelHashes,
  "the password of the cluster's backups stays on the managers": backupPassword,
  "an application on the console's host name cannot read or replace a session": consoleSession,
  'the console authorizes a compose file, and then parses it outside the daemon': consoleDocuments,
  'a limited role chooses subnets only within the allowed ranges and its quota': subnets,
  'a limited role mounts the time zone and joins its own service': ordinarySettings,
  "a limited role cannot take a node's ports, and a stored service releases them": reservedPorts,
}

const world = await worldFor(t)
for (const [title, run] of Object.entries(CASES))
  if (title.includes(process.env['ISOLATION_CASE'] ?? '')) t.test(title, t => run(t, world))
