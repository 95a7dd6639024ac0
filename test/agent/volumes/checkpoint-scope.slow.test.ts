// Goal: a checkpoint of part of a directory copies and changes nothing else, and its undo is exact.
// Method: run the steps on real directories, with the real tools.
import t from 'tap'
import { aNode, COPY, DB } from './checkpoint-fixture.ts'
import { aDisk, describeTree, sh } from './disks.ts'
import { recordPath } from '../../../agent/volumes/seed/record.ts'

const FILES = ['.env', '.git/HEAD', 'var/db/cache[1]/f', 'var/db/f', 'var/other']
const write = (text: string): string => FILES.map(file => `echo ${text} > '${file}'`).join('; ')
const LIST = 'grep -r . . | LC_ALL=C sort | xargs'

for (const [scope, copied, restored] of [
  [
    { only: ['var/db'], skipped: ['var/db/cache[1]'] },
    './var/db/f:old',
    './.env:new ./.git/HEAD:new ./var/db/cache[1]/f:new ./var/db/f:old ./var/other:new',
  ],
  [
    { only: [''], skipped: ['var/db/cache[1]', '.git'] },
    './.env:old ./var/db/f:old ./var/other:old',
    './.env:old ./.git/HEAD:new ./var/db/cache[1]/f:new ./var/db/f:old ./var/other:old',
  ],
] as const)
  t.test(`restores only "${scope.only.join()}" without ${scope.skipped.join(', ')}`, async t => {
    const disk = aDisk(t, 'ext4', '64M')
    const [node, path] = [aNode(disk), `${disk}/project`]
    sh(disk, `mkdir ${path}; cd ${path}; mkdir -p .git 'var/db/cache[1]'; ${write('old')}`)
    const source = { ...DB, directory: path, scope }
    await node.run('TAKE', [source])
    t.equal(sh(node.side.path(COPY), LIST).trim(), copied)
    sh(path, `${write('new')}; echo new > var/db/added`)
    const before = describeTree(path)

    await node.run('EXCHANGE', [source])
    await node.run('REVERT', [source])
    t.strictSame(describeTree(path), before, 'a cancelled rollback changes nothing')
    await node.run('EXCHANGE', [source])
    t.equal(sh(path, LIST).trim(), restored)
    await node.run('EXCHANGE', [{ ...source, copy: 'db-before', aside: 'db-undone' }])
    t.strictSame(describeTree(path), before, 'an undo returns the state before the rollback')
  })

t.test("a rollback of a path in a project's volume keeps the record of deployed files", async t => {
  const node = aNode(aDisk(t, 'ext4', '64M'))
  const path = await node.fill('db', 'mkdir data')
  const record = recordPath(path)
  const store = (text: string) =>
    sh(path, `mkdir -p ${record}; echo ${text} | tee app.js data/f ${record}/journal`)
  const source = { ...DB, scope: { only: ['data'], skipped: [] } }
  store('old')
  await node.run('TAKE', [source])
  store('new')
  await node.run('EXCHANGE', [source])
  t.equal(sh(path, `cat app.js data/f ${record}/journal | xargs`).trim(), 'new old new')
})
