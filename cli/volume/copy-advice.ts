// Points users who try to copy a volume in some other way to `volume restore --into`.

export function copyAdvice(source = 'SOURCE', target = 'TARGET'): string {
  return `to replace the data of volume ${target} with a backup of ${source}, run: skein volume restore ${source} --into ${target}`
}
