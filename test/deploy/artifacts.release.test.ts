// Goal: a release has every package for both architectures, with correct checksums, and each
// package contains this build and the Node.js of its architecture.
// Method: unpack the packages, and compare them with dist/ and with the ELF machine numbers.
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { VERSION } from '../../daemon/version.ts'
import { ALL_ARCHITECTURES, ownArchitecture } from '../../deploy/package/tree.ts'
import { run, runOk } from '../lab/run.ts'
import { ROOT } from '../runner/tiers.ts'
import { builtPackages, unpackPackage } from '../support/packages.ts'

/** The values and the position of `e_machine`. @see elf(5) */
const ELF_MACHINES = { amd64: 62, arm64: 183 } as const
const ELF_MACHINE_OFFSET = 18

t.test('the release notes describe this version', async t => {
  t.match(readFileSync(join(ROOT, 'docs/start/release-notes.md'), 'utf8'), `\n## ${VERSION}\n`)
})

for (const architecture of ALL_ARCHITECTURES) {
  const packages = await builtPackages(architecture)
  const tarball = `skein-${VERSION}-linux-${architecture}`
  /** The program's directory in each package. */
  const programs: Readonly<Record<string, string>> = {
    [`skein_${VERSION}_${architecture}.deb`]: 'usr/lib/skein',
    [`skein-${VERSION}-image-${architecture}.tar`]: 'usr/lib/skein',
    [`${tarball}.tar.xz`]: `${tarball}/lib/skein`,
    ...(architecture === ownArchitecture() && { [`skein-${VERSION}.tgz`]: 'package' }),
  }

  t.test(`SHA256SUMS matches the ${architecture} packages`, async t => {
    const checked = await runOk([
      'env',
      '-C',
      packages,
      'LC_ALL=C',
      'sha256sum',
      '-c',
      'SHA256SUMS',
    ])
    const expected = Object.keys(programs).map(file => `${file}: OK`)
    t.strictSame(checked.trim().split('\n').toSorted(), expected.toSorted())
  })

  for (const [file, program] of Object.entries(programs))
    t.test(`${file} contains this build`, async t => {
      const dir = mkdtempSync(join(tmpdir(), 'skein-artifact-'))
      t.teardown(() => rmSync(dir, { recursive: true }))
      await unpackPackage(join(packages, file), dir)
      const differences = await run(['diff', '-rq', join(ROOT, 'dist'), join(dir, program, 'dist')])
      t.strictSame(differences, { code: 0, stdout: '', stderr: '' })
      if (file.endsWith('.tgz')) return
      const node = readFileSync(join(dir, program, 'bin/node'))
      t.equal(node.readUInt16LE(ELF_MACHINE_OFFSET), ELF_MACHINES[architecture])
    })
}
