# Generation 1 boots only from IDE and is created with a DVD drive. Generation 2 has only SCSI, and no drive yet.
$vm = Get-OwnVM
$bus = if ($vm.Generation -eq 1) { 'IDE' } else { 'SCSI' }
$disk = Add-VMHardDiskDrive -VM $vm -ControllerType $bus -ControllerNumber 0 -ControllerLocation 0 -Path $diskPath -Passthru
if ($vm.Generation -eq 2) { Set-VMFirmware -VM $vm -EnableSecureBoot Off -FirstBootDevice $disk }
if ($request.hasConfigDrive) {
    $isoPath = Join-Path -Path $folder -ChildPath 'config.iso'
    $drives = @(Get-VMDvdDrive -VM $vm)
    if ($drives.Count -gt 0) { Set-VMDvdDrive -VMDvdDrive $drives[0] -Path $isoPath }
    else { Add-VMDvdDrive -VM $vm -Path $isoPath }
}
