// Goal: the convention checks see the files that Git would add.
// Method: list a small tree that uses every supported kind of pattern.
import t from 'tap'
import { repositoryFiles } from './repository-files.ts'

t.test('applies each .gitignore to its own directory', async t => {
  const root = t.testdir({
    '.git': { HEAD: '' },
    '.gitignore': '# comment\n\n*.tgz\nbuild/\n/top\ngen/*\n!gen/keep\n',
    app: { '.gitignore': 'data', 'a.tgz': '', atgz: '', build: { a: '' }, data: '', top: '' },
    build: '',
    data: '',
    gen: { keep: '', other: '' },
    top: '',
  })
  t.strictSame(repositoryFiles(root), [
    '.gitignore',
    'app/.gitignore',
    'app/atgz',
    'app/top',
    'build',
    'data',
    'gen/keep',
  ])
})

t.test('rejects a pattern that it would misread', async t => {
  t.throws(() => repositoryFiles(t.testdir({ '.gitignore': 'a/**/b' })), /cannot parse "a\/\*/)
})
