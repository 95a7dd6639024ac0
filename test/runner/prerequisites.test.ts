// Goal: `npm test` needs nothing from the machine, and the other tiers list what they lack.
// Method: check the repository's tiers against descriptions of machines.
import t from 'tap'
import { nodeFor } from './node.ts'
import { requirePrerequisites, type TestMachine } from './prerequisites.ts'
import { dependenciesOf } from './setup.ts'
import { findTestFiles, selectFiles } from './tiers.ts'

const files = findTestFiles()
const bare: TestMachine = {
  isRoot: false,
  hasProgram: () => false,
  canCreateNamespaces: () => false,
}
const complete: TestMachine = {
  isRoot: true,
  hasProgram: () => true,
  canCreateNamespaces: () => true,
}

t.test('nothing is required or installed for the unit tier', async t => {
  const unit = selectFiles(files, ['unit'], [])
  t.doesNotThrow(() => requirePrerequisites(unit, bare))
  t.strictSame(dependenciesOf(unit), [])
  t.strictSame([...new Set(unit.map(file => nodeFor(file).program))], [process.execPath])
})

for (const tier of ['e2e', 'slow', 'release'] as const)
  t.test(`the ${tier} tier lists everything that is missing, with remedies`, async t => {
    const on = (machine: TestMachine) => () =>
      requirePrerequisites(selectFiles(files, [tier], []), machine)
    t.doesNotThrow(on(complete))
    t.throws(on(bare), /apt-get.*Debian.*\n.*root.*sudo\n.*micromamba.*install it/)
    t.throws(on({ ...complete, canCreateNamespaces: () => false }), /namespaces: .*privileged/)
  })

t.test('only the selected files count', async t => {
  const debian = { ...complete, hasProgram: (name: string) => name !== 'micromamba' }
  t.doesNotThrow(() => requirePrerequisites(['test/agent/network/host-tools.slow.test.ts'], debian))
  t.doesNotThrow(() => requirePrerequisites(['test/sim/year.slow.test.ts'], bare))
})
