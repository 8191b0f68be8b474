# A checkpoint sends the guest's writes to another file, and root.vhdx then holds one moment.
$vm = Get-OwnVM
Remove-ExportCheckpoint $vm
if (@(Get-VMSnapshot -VM $vm | Where-Object { $_.Name -ne $exportName }).Count -gt 0) {
    Stop-Request 'CONFLICT' 'Delete the checkpoints of the VM on the Hyper-V host first'
}
$paths = @(Get-VMHardDiskDrive -VM $vm | ForEach-Object { $_.Path })
if ($paths -notcontains $diskPath) {
    if ($paths -like '*.avhdx') { Stop-Request 'BUSY' 'An earlier checkpoint is still being merged' }
    Stop-Request 'CONFLICT' "The VM no longer uses $diskPath"
}
Checkpoint-VM -VM $vm -SnapshotName $exportName
