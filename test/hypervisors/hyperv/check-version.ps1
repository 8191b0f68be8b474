# Prints what Windows PowerShell 5.1 would not understand in the scripts at a path. The tests run on PowerShell 7.
using namespace System.Management.Automation.Language
param([string]$Path)

# The built-in commands that the scripts may use, with parameters that 5.1 has. The test cmdlets check their own.
$builtIn = @{
    'ConvertFrom-Json' = 'InputObject'
    'ConvertTo-Json' = 'InputObject', 'Depth', 'Compress'
    'ForEach-Object' = @()
    'Get-Item' = 'LiteralPath', 'ErrorAction'
    'Import-Module' = 'Name'
    'Join-Path' = 'Path', 'ChildPath'
    'Remove-Item' = 'LiteralPath', 'Recurse', 'Force'
    'Test-Path' = 'LiteralPath', 'PathType'
    'Where-Object' = @()
    'Write-Error' = 'Message', 'ErrorId'
}
$newTokens = 'QuestionMark', 'QuestionQuestion', 'QuestionQuestionEquals', 'QuestionDot', 'QuestionLBracket', 'AndAnd', 'OrOr', 'Clean'

foreach ($file in Get-ChildItem -LiteralPath $Path) {
    $tokens = $errors = $null
    $ast = [Parser]::ParseFile($file.FullName, [ref]$tokens, [ref]$errors)
    $found = @($errors.Message) + @($tokens | Where-Object { "$($_.Kind)" -in $newTokens } | ForEach-Object Text)
    if ($ast.Extent.Text -cmatch '[^\x00-\x7f]|`[eu]|\$Is(Windows|Linux)') { $found += $Matches[0] }
    # Under Windows' sshd, the console's own readers hang on input that has not arrived yet.
    if ($ast.Extent.Text -match 'Console\]::(In\b|OpenStandardInput|Read)|UI\.Read') { $found += $Matches[0] }
    foreach ($command in $ast.FindAll({ $args[0] -is [CommandAst] }, $true)) {
        $name = $command.GetCommandName()
        if (-not $name -or $name -match 'VM|^Get-(CimInstance|Volume)$') { continue }
        if ($builtIn.Contains($name)) {
            $parameters = $command.CommandElements | Where-Object { $_ -is [CommandParameterAst] }
            $found += $parameters | Where-Object { $_.ParameterName -notin $builtIn[$name] } | ForEach-Object { "$name $_" }
        } elseif ($name -notin 'Stop-Request', 'Get-NamedSwitch', 'Remove-ExportCheckpoint') { $found += $name }
    }
    $found | Where-Object { $_ } | ForEach-Object { "$($file.Name): $_" }
}
