// Goal: the copier handles lists of any length and order, and never outlives its pass.
// Method: run passes of a local copy with the real tools, and compare the two trees.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { type Commands, hostCommands } from '../../../agent/tools/commands.ts'
import { LocalCopy } from '../../../agent/volumes/local-copy.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'
import { aDisk, describeTree, sh } from './disks.ts'

const deps = { commands: hostCommands }
const { signal } = new AbortController()
const IN_USE = { isInUse: true, signal }
const LAST = { isInUse: false, signal }

function aSource(t: Test, script: string) {
  const disk = aDisk(t, 'xfs')
  sh(disk, `mkdir source; cd source; ${script}; sleep 0.1`)
  return { disk, source: `${disk}/source`, copy: `${disk}/copy` }
}

async function until(condition: () => boolean): Promise<void> {
  const limit = AbortSignal.timeout(120_000)
  while (!condition()) await setTimeout(20, undefined, { signal: limit })
}

t.test('copies only the changes among several batches of files', async t => {
  // Sorted by bytes, the first four names come between the directory "a" and its entries.
  const { source, copy } = aSource(
    t,
    `mkdir a 'a b' a-b ' a' links; touch a.b 'a!' 'a b/f' a-b/f ' a/ f' links/f; ln links/f linked
    for n in $(seq 2100); do echo $n > a/a-name-that-makes-the-list-long-$n; done`,
  )
  const local = new LocalCopy(deps, source, copy)
  await local.update(IN_USE)
  t.equal(local.copiedBytes, local.bytes)
  const { bytes } = local
  const unchanged = statSync(`${copy}/a-b/f`).ctimeMs
  sh(source, `rm -r 'a b' a/*7; mv links renamed; echo 1 > a.b; echo 2 > a/z; echo 3 > z`)
  await local.update(LAST)
  t.same(describeTree(copy), describeTree(source))
  t.same([local.copiedBytes - bytes, statSync(`${copy}/a-b/f`).ctimeMs], [6, unchanged])
})

t.test('a file that is replaced after it was listed is not opened', async t => {
  const { source, copy } = aSource(t, 'touch fifo link; echo secret > ../outside')
  const commands: Commands = {
    async run(argv, ...rest) {
      const result = await hostCommands.run(argv, ...rest)
      if (argv.join().includes('-mindepth') && argv.includes(source))
        sh(source, 'rm fifo link; mkfifo fifo; ln -s ../outside link')
      return result
    },
  }
  await new LocalCopy({ commands }, source, copy).update(IN_USE)
  t.same(readdirSync(copy), [])
  sh(source, 'rm fifo link; touch fifo link')
  await t.rejects(new LocalCopy({ commands }, source, copy).update(LAST), /removed or replaced/)
})

t.test('an incomplete list fails the last pass', async t => {
  const { source, copy } = aSource(t, 'touch a b')
  wrapTools(t, { find: `find "$@"; [ "$1" != ${source}/ ] || { echo broken >&2; exit 1; }` })
  await t.rejects(new LocalCopy(deps, source, copy).update(LAST), /broken/)
})

t.test('progress in the format of 0.6 is not trusted', async t => {
  const { source, copy } = aSource(t, 'echo new > f; mkdir ../copy; echo old > ../copy/gone')
  const local = new LocalCopy(deps, source, copy)
  const flush = { atS: Date.now() / 1_000, device: String(statSync(source).dev) }
  local.load(JSON.stringify({ flush, hasReflinks: true, stamps: [['gone', 'f1:']] }))
  await local.update(LAST)
  t.same(describeTree(copy), describeTree(source))
})

for (const cause of ['its pass is cancelled', 'the daemon is killed'])
  t.test(`the copier exits if ${cause}`, async t => {
    const { disk, source, copy } = aSource(t, 'touch f')
    const record = `${t.testdir()}/pid`
    // The parent of this tool is a shell, whose parent is the copier.
    const wait = `cd /; awk '{ print $4 }' /proc/$PPID/stat > ${record}.new; mv ${record}.new ${record}
      while [ -f ${record} ]; do sleep 0.1; done`
    wrapTools(t, { cp: `case $(pwd -P) in ${disk}/*/[0-9]) ${wait} ;; *) exec cp "$@" ;; esac` })
    const program = `import { hostCommands as commands } from '../../../agent/tools/commands.ts'
      import { LocalCopy } from '../../../agent/volumes/local-copy.ts'
      const cancel = new AbortController()
      process.on('SIGTERM', () => cancel.abort())
      await new LocalCopy({ commands }, '${source}', '${copy}')
        .update({ isInUse: true, signal: cancel.signal })`
    const options = { cwd: import.meta.dirname, stdio: 'ignore' } as const
    const daemon = spawn(process.execPath, ['--input-type=module', '-e', program], options)
    await until(() => existsSync(record))
    const copier = `/proc/${readFileSync(record, 'utf8').trim()}`
    t.match(readFileSync(`${copier}/cmdline`, 'utf8'), 'copy-files')
    daemon.kill(cause === 'the daemon is killed' ? 'SIGKILL' : 'SIGTERM')
    await once(daemon, 'exit')
    await until(() => !existsSync(`${copier}/cwd`))
    t.same(readdirSync(copy), [])
    sh('/', `rm ${record}; umount -l ${disk}`)
  })
