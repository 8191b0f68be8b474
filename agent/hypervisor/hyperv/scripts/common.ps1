# Precedes every script but the serial relay. Values of the request are compared with -eq and never given to -Name, which
# takes wildcards. The module is named because others, such as VMware's, have a Get-VM too.
Import-Module -Name Hyper-V
$folder = Join-Path -Path $request.root -ChildPath ([string]$request.name)
$diskPath = Join-Path -Path $folder -ChildPath 'root.vhdx'
$exportName = 'shoal export'

# The code is one of shoal's error codes.
function Stop-Request($code, $message) {
    Write-Error -Message $message -ErrorId $code
}

# Asking for one VM fails in the same way whether it is missing or the service is down. Asking for all tells them apart.
function Get-AllVM {
    try { Get-VM } catch { Stop-Request 'UNREACHABLE' $_.Exception.Message }
}

# Names are not unique, so the name counts only until the agent has stored the id.
function Find-OwnVM {
    if ($request.remoteId) { Get-AllVM | Where-Object { [string]$_.Id -eq $request.remoteId } }
    else { Get-AllVM | Where-Object { $_.Name -eq $request.name } }
}

function Get-OwnVM {
    $found = @(Find-OwnVM)
    if ($found.Count -eq 0) { Stop-Request 'NOT_FOUND' "The host has no VM $($request.name)" }
    $found[0]
}

function Get-NamedSwitch($name) {
    $found = @(Get-VMSwitch | Where-Object { $_.Name -eq $name })
    if ($found.Count -ne 1) { Stop-Request 'CONFLICT' "Expected one switch named $name, found $($found.Count)" }
    $found[0]
}

function Remove-ExportCheckpoint($vm) {
    foreach ($checkpoint in @(Get-VMSnapshot -VM $vm | Where-Object { $_.Name -eq $exportName })) {
        Remove-VMSnapshot -VMSnapshot $checkpoint
    }
}
