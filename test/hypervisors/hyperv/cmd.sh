#!/bin/sh
# Stands in for the shell of Windows' sshd. It takes only what cmd.exe would pass on unchanged.
export TEST_HOST_FOLDER="$1" TEST_HOST_PORT="$2"
pwsh=$3 line=$SSH_ORIGINAL_COMMAND
printf '%s\n' "$line" >> "$1/commands"

if [ "$line" = sftp ]; then
  # Windows shows each drive as a folder such as /C:, so the SFTP server gets a root of that kind.
  exec unshare --mount sh -ec 'cd "$0"; for name in usr lib lib64 etc dev; do mkdir -p $name; mount --rbind /$name $name; done
    exec chroot . /usr/lib/openssh/sftp-server' "$1/drives"
fi

[ ${#line} -le 8191 ] || { echo 'The command line is too long.' >&2; exit 1; }
case $line in
  *[!A-Za-z0-9\ .+/=-]*) echo 'The command line has a character that is special to cmd.exe.' >&2; exit 1 ;;
  'powershell.exe '*) ;;
  *) echo 'The command is not recognized.' >&2; exit 1 ;;
esac
# .NET makes a named pipe a socket in TMPDIR.
export TMPDIR="$1" POWERSHELL_TELEMETRY_OPTOUT=1 POWERSHELL_UPDATECHECK=Off DOTNET_EnableDiagnostics=0
printf 'A login script says hello.\r\n'
mkdir -p "$1/home"
PSModulePath="$1/modules" exec "$pwsh" -WorkingDirectory "$1/home" ${line#powershell.exe }
