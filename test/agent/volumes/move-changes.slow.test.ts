// Goal: a move copies a change that keeps a file's size and modification time, and does not read
// unchanged files again.
// Method: change the source between the passes of two local agents. The source's clock is ahead, so
// that all files count as settled.
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import type { VolumeLinks } from '../../../agent/volumes/links.ts'
import { diskDirectory } from '../../support/restic.ts'
import { wrapTools } from '../../support/wrapped-tools.ts'
import { describeTree, sh } from './disks.ts'
import { movePass } from './move-pass.ts'
import { directoryNode, type Side, twoNodes } from './two-nodes.ts'

/** `put` writes a file as npm does, with a fixed time. All files have the same size. */
const PUT = 'put() { printf %-20.20s "$2" > "$1"; touch -d @499162500 -- "$1"; }'
const ODD = String.raw`"$(printf -- '-o dd\n\377\\')"`
const SWAP = 'mv one swap; mv two one; mv swap two'
const LAST = { last: true }

async function aMove(t: Test, fill: string) {
  const [side, to] = await twoNodes(t)
  const clock = { ...side.clock, now: () => side.clock.now() + 60_000 }
  const from = { ...directoryNode(diskDirectory(t), side.nodeId, side.links), clock }
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  const change = (script: string): string => sh(path, `${PUT}; ${script}`)
  change(`mkdir one two; put one/f one; put two/f two; ${fill}`)
  const pass = (options: Parameters<typeof movePass>[2] = {}, node: Side = to) =>
    movePass(from, node, options)
  await pass()
  const assertMoved = () => t.same(describeTree(to.path('db')), describeTree(path))
  return { to, change, pass, assertMoved }
}

/** Identifies the version of a file, in the workspace or in the volume. */
const stampOf = (to: Side, name: string): string =>
  sh('/', `stat -c '%i %.9Z' ${to.path('*')}/${name}`)

const FILES = `for name in kept written unpacked renamed other linked split joined ${ODD}; do
  put "$name" "$name"; done; ln linked link; ln split twin`
const CHANGES = `put written new; put ${ODD} new; rm unpacked; put unpacked new; mv other renamed
put link new; rm twin; put twin new; ln -f written joined; ${SWAP}`

for (const passes of [0, 1])
  t.test(`same-looking files are copied, ${passes} passes before the last`, async t => {
    const { to, change, pass, assertMoved } = await aMove(t, FILES)
    const before = stampOf(to, 'kept')
    change(CHANGES)
    if (passes > 0) await pass()
    await pass(LAST)
    assertMoved()
    t.equal(stampOf(to, 'kept'), before, 'an unchanged file is left alone')
    await pass(LAST)
    assertMoved()
  })

t.test('a file is left alone once its change has been copied', async t => {
  const { to, change, pass } = await aMove(t, 'put early old')
  change('put early new')
  await pass()
  const before = stampOf(to, 'early')
  change('put late new')
  await pass(LAST)
  t.same([stampOf(to, 'early'), sh(to.path('db'), 'cat early').trim()], [before, 'new'])
})

t.test('a directory is copied again if it returns after an unfinished pass', async t => {
  const { change, pass, assertMoved } = await aMove(t, '')
  change(SWAP)
  await t.test('the pass fails after rsync', async t => {
    wrapTools(t, { sync: 'case "$*" in *skein-volumes-*) exit 1 ;; esac; sync "$@"' })
    await t.rejects(pass())
  })
  change(SWAP)
  await pass(LAST)
  assertMoved()
})

t.test('a listing that is cut short fails the pass, which can be repeated', async t => {
  const { to, change, pass, assertMoved } = await aMove(t, '')
  change(SWAP)
  let connections = 0
  const connect = async (...args: Parameters<VolumeLinks['connect']>) => {
    const connection = await to.links.connect(...args)
    if (connections++ > 0) return connection
    const listing = await buffer(connection)
    return Readable.from([listing.subarray(0, listing.indexOf(0) + 1)])
  }
  const links = { connect } as unknown as VolumeLinks
  await t.rejects(pass(LAST, { ...to, links }), { code: 'Unavailable' })
  await pass(LAST)
  assertMoved()
})

t.test('an outdated symbolic link does not lead out of the copy', async t => {
  const outside = diskDirectory(t)
  sh(outside, 'touch -d @1000 f')
  const { change, pass, assertMoved } = await aMove(t, `ln -s ${outside} out; ln -s loop loop`)
  change('rm out loop; mkdir out loop; put out/f new; put loop/f new')
  await pass(LAST)
  assertMoved()
  t.equal(sh(outside, 'stat -c %Y f'), '1000\n')
})

t.test('same-looking files are copied from a source that sends no listing', async t => {
  const { change, pass, assertMoved } = await aMove(t, FILES)
  change(CHANGES)
  await pass({ last: true, isListed: false })
  assertMoved()
})

t.test('a move continues if a node is upgraded from 0.6 between its passes', async t => {
  const [from, to] = await twoNodes(t)
  const { path } = await from.volumes.create({ name: 'db', labels: {}, options: {} })
  sh(path, `${PUT}; put f old`)
  await movePass(from, to, { isListed: false })
  sh(path, `${PUT}; put f new`)
  await movePass(from, to, { last: true })
  t.same(describeTree(to.path('db')), describeTree(path))
})
