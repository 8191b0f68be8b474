# The only code on the command line, which cmd.exe limits to 8191 characters. The input is two lines of base64, so that
# no code page can change them: a script, and its request as JSON. The answer is one line of the same kind.
$ErrorActionPreference = 'Stop'
$ProgressPreference = 'SilentlyContinue'
$WarningPreference = 'SilentlyContinue'
$utf8 = [Text.Encoding]::UTF8
$code, $json = @($input) | ForEach-Object { $utf8.GetString([Convert]::FromBase64String($_)) }
try {
    $request = ConvertFrom-Json -InputObject $json
    $answer = @{ result = & ([scriptblock]::Create($code)) }
} catch {
    $answer = @{ error = [string]$_.Exception.Message; errorId = [string]$_.FullyQualifiedErrorId }
}
$text = ConvertTo-Json -InputObject $answer -Depth 4 -Compress
[Console]::Out.WriteLine('shoal:' + [Convert]::ToBase64String($utf8.GetBytes($text)))
