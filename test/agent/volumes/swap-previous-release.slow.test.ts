// Goal: an agent can be upgraded from 0.6, or downgraded to it, at any step of a move or restore.
// Method: write what 0.6 does to the files as shell scripts, and let either release continue from
// every state that either can leave (see crashes.ts). Both record a checkpoint's swap alike.
import { writeFileSync } from 'node:fs'
import t from 'tap'
import { markPath } from '../../../agent/volumes/marks.ts'
import { SET_ASIDE_LABEL } from '../../../services/data/set-aside.ts'
import { ensurePackages } from '../../lab/install.ts'
import { CrashingNode, type Request } from './crashes.ts'
import { createData, fromSetAside, move, restoreInPlace } from './data-operations.ts'
import { sh } from './disks.ts'

await ensurePackages(['rsync'])

const FUNCTIONS = `W=skein-move-m A=db-before-m
has() { [ -d $1/_data ] && [ -n "$(ls -A $1/_data)" ]; }
create() { [ -d $1 ] || mkdir -p $1/_data; }
remove() { mkdir -p $1/_data; rm -r $1; }
mark() { : > $1.new; mv -T $1.new $1; }
move() {
  if [ -d $1/.skein-seed ]; then rm -rf $2/.skein-seed; mv -T $1/.skein-seed $2/.skein-seed; fi
  mv -T $1/_data $2/_data
}
empty() {
  rm -rf $1/.skein-seed; mkdir -p $1/_data
  for file in $(ls -A $1/_data); do rm $1/_data/$file; done
}`

const SWAP = `create db
if [ ! -e $W/.skein-cleared ]; then
  if has db; then create $A; move db $A; fi
  rm -rf db/.skein-seed; mark $W/.skein-cleared
fi
if [ -d $W/_data ]; then move $W db; fi
if [ -d $A ]; then mark $A/.skein-complete; fi`

const ROLLBACK = `[ -d $W ] || exit 0
rm -f $W/.skein-staged
if [ -e $W/.skein-cleared ]; then [ ! -d db ] || empty db; rm $W/.skein-cleared; fi
if [ -d $A ]; then
  if has $A; then move $A db
  elif [ -d $A/.skein-seed ]; then mv -T $A/.skein-seed db/.skein-seed; fi
  remove $A
fi
if [ -d db ] && $IS_NEW && ! has db; then remove db; fi
remove $W`

const COPY = `if [ -d $W ] && [ ! -d $W/_data ]; then
  rm -rf db/.skein-seed; mv -T db/_data $W/_data; mkdir -p db/_data
fi
create $W; cp -rT $SOURCE $W; create db`
const RESERVE = `${COPY}; touch db/_data/.$W`
const PUT_IN_PLACE = `${COPY}; rm -f db/_data/.$W; mv -T $W/_data db/_data
rm -rf db/.skein-seed; mv -T $W/.skein-seed db/.skein-seed`

const PARTIAL = `[ -d $W ] || exit 0
if [ -d db ] && [ ! -d $W/_data ]; then empty db; remove db
elif [ -d db ]; then rm -f db/_data/.$W; has db || remove db; fi
remove $W`

const FINISH = '[ ! -d $W ] || remove $W'

/** Returns a function that makes a request of a script. */
async function scriptsOn(node: CrashingNode): Promise<(script: string) => Request> {
  const { volumes } = node.side
  const isNew = !(await volumes.inspect('db'))
  // The engine remembers these labels for the directories that the scripts create.
  const labelled = {
    'skein-move-m': isNew ? { 'io.skein.move.created': 'true' } : {},
    'db-before-m': { [SET_ASIDE_LABEL]: 'db' },
  }
  for (const [name, labels] of Object.entries(labelled)) {
    await volumes.create({ name, labels, options: {} })
    await volumes.remove(name)
  }
  const variables = `IS_NEW=${isNew} SOURCE=${node.peer.path('db')}/..`
  return script => async () => sh(`${node.root}/volumes`, `${variables}; ${FUNCTIONS}\n${script}`)
}

for (const target of ['has data', 'is missing'] as const)
  t.test(`either release finishes or undoes a restore if the volume ${target}`, async t => {
    const node = await CrashingNode.start(t)
    if (target === 'has data')
      writeFileSync(markPath(await createData(node.side, 'db', 'old')), 'mark')
    const current = restoreInPlace(node, await fromSetAside(node))
    const run = await scriptsOn(node)
    // Staging leaves the same files in both releases.
    const steps = current.steps.with(1, run(SWAP))
    await node.explore(t, current, { ...current, steps, undo: run(ROLLBACK), cleanUp: run(FINISH) })
  })

t.test('either release finishes or undoes a move', async t => {
  const node = await CrashingNode.start(t)
  const current = await move(node)
  const run = await scriptsOn(node)
  const steps = [run(RESERVE), run(PUT_IN_PLACE)]
  await node.explore(t, current, { ...current, steps, undo: run(PARTIAL), cleanUp: run(FINISH) })
})
