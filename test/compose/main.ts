// npm run compare -- FILE…: reads each compose file as Skein does and as Docker Compose does, and
// prints where they differ. Files joined by a comma are laid over one another.
import { join } from 'node:path'
import { clientBuild } from '../lab/engine-build.ts'
import { differences } from './differences.ts'

const say = (line: string): boolean => process.stdout.write(`${line}\n`)
const client = await clientBuild(say)
const program = join(client.plugins, 'docker-compose')

const counts = { same: 0, different: 0, refused: 0, invalid: 0 }
for (const argument of process.argv.slice(2)) {
  const { verdict, lines } = await differences(program, argument.split(','))
  counts[verdict]++
  if (lines.length > 0) say(`${argument}: ${verdict}\n${lines.map(line => `  ${line}`).join('\n')}`)
}
say(
  `${counts.same} files alike, ${counts.different} different, ${counts.refused} refused by Skein alone, ${counts.invalid} refused by Compose`,
)
process.exitCode = counts.different + counts.refused === 0 ? 0 : 1
