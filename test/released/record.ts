// Records the stored state, the command-line interface and the program of a release. Usage:
//   node --conditions=development test/released/record.ts COMMIT DATA-DIR BACKUP DEB
// Check out COMMIT first. DATA-DIR is the data directory of a stopped single-node cluster,
// BACKUP is a cluster backup taken immediately before the cluster was stopped, and DEB is the
// release's Debian package. Afterwards, add the release to releases.ts.
import { execFileSync } from 'node:child_process'
import { copyFileSync, cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { recordPackage } from './debian-package.ts'
import { readDataDir } from './open.ts'
import { plain } from './plain.ts'
import { surface } from './surface.ts'

const [commit, dataDir, backup, deb] = process.argv.slice(2)
if (!commit || !dataDir || !backup || !deb)
  throw new Error('usage: record.ts COMMIT DATA-DIR BACKUP DEB')

const directory = join(import.meta.dirname, commit)
mkdirSync(directory, { recursive: true })
execFileSync('tar', ['-czf', join(directory, 'state.tar.gz'), '-C', dataDir, '.'])
copyFileSync(backup, join(directory, 'cluster.backup'))
await recordPackage(deb, directory)
writeFileSync(join(directory, 'surface.txt'), `${(await surface()).join('\n')}\n`)
// Read from a copy, because opening the data directory starts a new Raft term and modifies it.
const copy = `${dataDir}.read`
cpSync(dataDir, copy, { recursive: true })
writeFileSync(
  join(directory, 'objects.json'),
  `${JSON.stringify(plain(await readDataDir(copy)), null, 1)}\n`,
)
