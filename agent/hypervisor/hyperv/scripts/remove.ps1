foreach ($vm in @(Find-OwnVM)) {
    if ([string]$vm.State -notmatch '^(Off|Saved)') { Stop-VM -VM $vm -TurnOff -Force }
    Remove-VM -VM $vm -Force
}
# Remove-VM leaves the disks. They can be in use a little longer, by a merge or by an upload that was cut off.
if (Test-Path -LiteralPath $folder) {
    try { Remove-Item -LiteralPath $folder -Recurse -Force } catch { Stop-Request 'BUSY' $_.Exception.Message }
}
