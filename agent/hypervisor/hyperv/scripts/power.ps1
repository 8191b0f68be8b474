$vm = Get-OwnVM
switch ($request.action) {
    'start' { if ([string]$vm.State -like 'Paused*') { Resume-VM -VM $vm } else { Start-VM -VM $vm } }
    'pause' { Suspend-VM -VM $vm }
    # Without -Force, Hyper-V asks a question if the guest is locked or has unsaved data.
    'shutDown' { Stop-VM -VM $vm -Force }
    'powerOff' { if ([string]$vm.State -eq 'Saved') { Remove-VMSavedState -VM $vm } else { Stop-VM -VM $vm -TurnOff -Force } }
}
